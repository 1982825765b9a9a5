package script

import (
	"testing"
	"time"

	"shardkv/internal/kv"
)

type okHost struct{}

func (okHost) Call([][]byte) (kv.Reply, error)       { return kv.BulkReply([]byte("12")), nil }
func (okHost) Allows([][]byte) (allowed, known bool) { return true, true }

func BenchmarkRun(b *testing.B) {
	for _, c := range []struct{ name, source string }{
		{"lock", "if redis.call('get', KEYS[1]) ~= ARGV[1] then return redis.call('del', KEYS[1]) end"},
		{"commands", "for i = 1, 100 do redis.call('hset', KEYS[1] .. ':' .. i, 'f', tonumber(redis.call('get', 'k')) + 1) end"},
		{"arithmetic", "local x = 0 for i = 1, 10000 do x = (x * 31 + i) % 1000003 end return x"},
		{"calls", "local function f(n) if n < 2 then return n end return f(n - 1) + f(n - 2) end return f(18)"},
		{"tables", "local t = {} for i = 1, 1000 do t[#t + 1] = {id = i * 7919 % 1000} t['k' .. i] = i end table.sort(t, function(a, b) return a.id < b.id end) for _ in pairs(t) do end"},
		{"strings", "local s = '' for i = 1, 500 do s = s .. string.format('%d:%s,', i, ('abcdef'):sub(2, 4)) end for a in s:gmatch('(%d+):') do end"},
		{"json", `for i = 1, 100 do cjson.encode(cmsgpack.unpack(cmsgpack.pack(cjson.decode('{"a":[1,2,3],"b":"text","c":{"d":1.5}}')))) end`},
	} {
		s, err := compile("", c.source)
		if err != nil {
			b.Fatal(err)
		}
		input := Input{Host: okHost{}, Keys: [][]byte{[]byte("key")}, Args: [][]byte{[]byte("arg")}, Timeout: time.Minute}
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if r, err := s.Run(b.Context(), input); err != nil || r.Kind == kv.Error {
					b.Fatal(r, err)
				}
			}
		})
	}
}
