package stdlib

import (
	"slices"
	"strings"

	"shardkv/node/script/lua"
)

func openString(vm *lua.VM) {
	lib := vm.Library("string", lua.Funcs{
		"byte": stringByte, "char": char, "sub": sub, "rep": rep, "format": format,
		"find": find, "match": match, "gmatch": gmatch, "gfind": gmatch, "gsub": gsub,
		"len":     func(t *lua.Thread) int { return t.Return(lua.Number(len(t.StringArg(1)))) },
		"lower":   transform(func(b []byte) { swapCase(b, 'A', 'Z') }),
		"upper":   transform(func(b []byte) { swapCase(b, 'a', 'z') }),
		"reverse": transform(slices.Reverse[[]byte]),
	})
	vm.StringMeta = lua.NewLibrary(nil)
	vm.StringMeta.Define("__index", lib)
}

func transform(change func([]byte)) lua.Native {
	return func(t *lua.Thread) int {
		b := t.Append(nil, t.StringArg(1))
		change(b)
		return t.Return(t.Finish(b))
	}
}

func swapCase(b []byte, first, last byte) {
	for i, c := range b {
		if first <= c && c <= last {
			b[i] ^= 'a' - 'A'
		}
	}
}

// absolute resolves a position that counts from the end if it is negative.
func absolute(s string, position int) int {
	if position < 0 {
		return max(0, len(s)+position+1)
	}
	return position
}

func substring(s string, first, last int) string {
	first, last = max(absolute(s, first), 1), min(absolute(s, last), len(s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func sub(t *lua.Thread) int {
	return t.Return(t.NewString(substring(t.StringArg(1), t.LongArg(2), t.OptLongArg(3, -1))))
}

func stringByte(t *lua.Thread) int {
	s, first := t.StringArg(1), t.OptLongArg(2, 1)
	s = substring(s, first, t.OptLongArg(3, first))
	for i := range len(s) {
		t.Step(1)
		t.Push(lua.Number(s[i]))
	}
	return len(s)
}

func char(t *lua.Thread) int {
	b := make([]byte, t.NumArgs())
	for i := range b {
		code := t.IntArg(i + 1)
		if b[i] = byte(code); int(b[i]) != code {
			t.ArgError(i+1, "invalid value")
		}
	}
	return t.Return(t.Finish(b))
}

func rep(t *lua.Thread) int {
	s, n := t.StringArg(1), max(0, t.IntArg(2))
	t.ChargeString(len(s) * n)
	return t.Return(lua.String(strings.Repeat(s, n)))
}
