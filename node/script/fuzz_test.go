package script

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"shardkv/internal/kv"
)

// runFuzzed fails if the interpreter panics. It may stop at a limit, and then the reply is empty.
func runFuzzed(t *testing.T, s *Script, args ...[]byte) kv.Reply {
	input := Input{Host: okHost{}, Args: args, Timeout: 50 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}
	reply, err := s.Run(t.Context(), input)
	if err != nil && !strings.HasPrefix(err.Error(), "script exceeded") && err != errReply {
		t.Fatal(err)
	}
	return reply
}

func FuzzParser(f *testing.F) {
	f.Add("local a, b = 0x1f, -0 return {a .. 'x\\65\\n', [b] = 1e3, c = not a or #[==[\n]==], ...} --[[ c ]]")
	f.Add("local t = {} function t:f(n, ...) if n < 1 then return arg elseif n then return self:f(n - 1) end end return t:f'3'")
	f.Add("local t = {1, nil, 3} for i = 9, 1, -2 do t[i], t[-i] = nil, i end for k in pairs(t) do t[k] = nil end return #t")
	f.Add("local n = 0 repeat local m = n % 2 ^ 3 while m do break end n = n + 1 until (function() return m > 2 end)()")
	f.Fuzz(func(t *testing.T, source string) {
		s, err := compile("", source)
		if err == nil {
			runFuzzed(t, s)
		} else if strings.Contains(err.Error(), "runtime error: ") || strings.Contains(err.Error(), "interface conversion: ") {
			t.Fatal(err) // the parser turns any panic into an error
		}
	})
}

// fuzzLibrary runs a script that must raise no error, with two strings as a and b.
func fuzzLibrary(f *testing.F, source string) {
	s, err := compile("", "local a, b = unpack(ARGV) "+source)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		if reply := runFuzzed(t, s, []byte(a), []byte(b)); reply.Kind == kv.Error {
			t.Fatalf("%s", reply.Data)
		}
	})
}

func FuzzJSON(f *testing.F) {
	f.Add(`{"a": [1, -2.5e3, true, null, {}], "\u00e9\ud83d\ude00\n": false}`, "\x00\"\xff")
	f.Add(`[0x10, +1, -Infinity, nan]`, "")
	fuzzLibrary(f, `
		assert(cjson.decode(cjson.encode(b)) == b)
		local ok, text = pcall(function() return cjson.encode(cjson.decode(a)) end)
		assert(not ok or cjson.encode(cjson.decode(text)) == text)
		cjson.decode_invalid_numbers(false)
		pcall(cjson.decode, a)`)
}

func FuzzMsgpack(f *testing.F) {
	f.Add("\x82\xa1a\x93\x01\xc0\xc3\xd0\x80\xcb\x3f\xf8\x00\x00\x00\x00\x00\x00\xda\x00\x01x", "")
	f.Add("\xdd\xff\xff\xff\xff\xdb\xff\xff\xff\xff", strings.Repeat("x", 300))
	fuzzLibrary(f, `
		assert(cmsgpack.unpack(cmsgpack.pack(b)) == b)
		pcall(cmsgpack.unpack_limit, a, 2, #b)
		local all, at = {pcall(cmsgpack.unpack, a)}, 0
		for i = 2, all[1] and table.maxn(all) or 0 do
			local value
			at, value = cmsgpack.unpack_one(a, at)
			assert(cmsgpack.pack(value) == cmsgpack.pack(all[i]))
		end`)
}

func FuzzStruct(f *testing.F) {
	f.Add(">!4 bxHi3I16<fd", strings.Repeat("\x81", 64))
	f.Add("Bc0sc2", "\x02abtext\x00xy")
	fuzzLibrary(f, `
		local values = {pcall(struct.unpack, a, b)}
		local fixed, size = pcall(struct.size, a)
		assert(not (values[1] and fixed) or values[#values] == size + 1)
		local ok, packed = pcall(struct.pack, a, unpack(values, 2, math.min(#values, 100)))
		assert(not (ok and fixed) or #packed == size)`)
}

func FuzzPattern(f *testing.F) {
	f.Add("^(%a+)%s*=()[^%d_-]-%1?$", "key = key")
	f.Add("%f[%w].%b()", "f(a(b)) %1 %")
	fuzzLibrary(f, `
		local ok, first, last = pcall(string.find, b, a)
		assert(not (ok and first) or first >= 1 and first <= last + 1 and last <= #b)
		local ok, same = pcall(string.gsub, b, a, '%0')
		assert(not ok or same == b)
		pcall(string.gsub, b, a, b)
		pcall(function() for _ in b:gmatch(a) do end end)`)
}

func FuzzFormat(f *testing.F) {
	f.Add("%-+5d %#.3x %#g %010.2e %c %%", "-12.5")
	f.Add("%q %5.2s", "a\r\n\x00\"")
	fuzzLibrary(f, `
		pcall(string.format, a, b, b, b, b, b, b)
		b = b:sub(1, 1000)
		assert(loadstring(string.format('return %q', b))() == b)`)
}
