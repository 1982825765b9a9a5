package lua_test

import (
	"testing"
	"time"

	"shardkv/internal/tooling/testsize"
	"shardkv/node/script/lua"
	"shardkv/node/script/lualib"
	"shardkv/node/script/stdlib"
)

// Each program gets n, a string s of n words, and a list l of n numbers.
const growthPrelude = "local n = ... local s, l, t = ('word 12 '):rep(n), {}, {} for i = 1, n do l[i] = i * 7919 % n end "

var linearPrograms = []string{
	"local p, at = cmsgpack.pack('some text'):rep(n), 0 while at >= 0 do at = cmsgpack.unpack_one(p, at) end",
	"local p, at = cmsgpack.pack({1, 'some text'}):rep(n), 0 while at >= 0 do at = cmsgpack.unpack_limit(p, 2, at) end",
	"cmsgpack.unpack(cmsgpack.pack(l, s))",
	"for i = 1, n do t['k' .. i] = {i, '\\n'} end cjson.decode(cjson.encode{t, l, ('\\0'):rep(n)})",
	"for i = 1, n do struct.unpack('>Hc2', s, i) end struct.pack(('x'):rep(n))",
	"for i = 1, n do s:find('12', i, true) s:find('%d+', i) s:match('^%a*', i) end",
	"for i = 1, n do s:sub(i, i) s:byte(i) s:len() tostring(s) string.format('%.3s', s) end",
	"for w in s:gmatch('%w+') do end s:gsub('(%a+) ', '%1%1') s:gsub('%d', tonumber) s:gsub('.', t)",
	"string.format(('%%'):rep(n) .. '%q', s:upper():lower():reverse())",
	"for i = 1, n do s = s .. '' end",
	"for i = 1, n do table.insert(t, i) end for i = 1, n do table.remove(t) end",
	"for i = 1, n do unpack(l, i, i) table.concat(l, ',', i, i) end table.concat(l, ',')",
	"table.sort(l) table.maxn(l) table.foreach(l, function() end) table.foreachi(l, function() end)",
	"for i = n, 1, -1 do t[i] = i end",
	"for i = 1, n do t['k' .. i] = i end for i = 1, n do t['k' .. i] = nil next(t) end",
	"for i = 0, n do t['k' .. i] = i end for i = 1, n do t['k' .. i] = nil next(t, (next(t))) end",
	"while next(l) do l[next(l)] = nil end for i = 1, n do l['k' .. i] = 1 next(l) l['k' .. i] = nil end",
	"for i = 1, n do l[-i] = i l[1 - i] = nil end",
	"for i = 1, n do t[-i] = i end for i = 1, n do t[-i] = nil t[-n - i] = i end",
	"assert(loadstring('local x = 0 ' .. ('x = x + 0 '):rep(n)))()",
	"assert(loadstring('return {a = 1, ' .. ('0, '):rep(n) .. '}, 1' .. (' .. 1'):rep(n)))()",
}

func countSteps(t *testing.T, source string, n int) (steps int) {
	program, err := lua.Compile("test", growthPrelude+source)
	if err != nil {
		t.Fatal(err)
	}
	vm, _ := stdlib.New()
	ignore := func(*lua.Thread, int, ...lua.Value) {}
	lualib.OpenJSON(vm, ignore)
	lualib.OpenMsgpack(vm, ignore)
	lualib.OpenStruct(vm)
	err = vm.Run(t.Context(), time.Minute, func(thread *lua.Thread) {
		thread.Call(thread.Load(program), lua.Number(n))
		steps = thread.Steps()
	})
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return steps
}

func TestWorkGrowsLinearly(t *testing.T) {
	n := testsize.Pick(1024, 4096)
	for _, source := range linearPrograms {
		small, large := countSteps(t, source, n), countSteps(t, source, 4*n)
		if large > 6*small {
			t.Errorf("%s: %d steps, and %d for four times the input", source, small, large)
		}
	}
}
