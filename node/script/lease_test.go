//go:build !race

// The race detector enlarges stack frames beyond what the product charges for them.

package script

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/node/local/budget"
)

// Each script keeps about 10 MB, or a share of that, in one way, and then calls a command.
func TestTheLeaseCoversWhatAScriptHolds(t *testing.T) {
	share := testsize.Pick(4, 1) // a power of two, so that tables are equally full in both forms
	keep := func(n int, value string) string {
		return fmt.Sprintf("local t = {} for i = 1, %d do t[i] = %s end redis.call('x')", n/share, value)
	}
	const recurse = "local function f(n, ...) if n == 0 then return tostring(redis.call('x')) end %s end f(%d)"
	for _, source := range []string{
		keep(250_000, "i + 0.5"),
		keep(100_000, "'s' .. i"),
		keep(30_000, "{i, a = i, b = {}}"),
		keep(60_000, "function() return i, t end"),
		keep(300, "('x'):rep(33000)"),
		keep(100, "('x'):rep(1e5):sub(1, 99)"),
		keep(100, "('x'):rep(1e5):match('...')"),
		keep(100, "('x'):rep(1e5):gmatch('x')"),
		keep(100, "cjson.decode('[1,\"a\"' .. (' '):rep(1e5) .. ']')"),
		keep(2000, "cjson.new()"),
		keep(40, "loadstring('return x' .. ('+x'):rep(1000) .. '--' .. i)"),
		keep(40, "loadstring(('x=1 '):rep(1000))"),
		keep(40, "loadstring(('do end '):rep(1000) .. ('f{}'):rep(1000))"),
		keep(100, "loadstring('return next({name = 1}) --' .. ('x'):rep(1e5))()"),
		keep(1000, "coroutine.wrap(function() coroutine.yield() end) t[i]()"),
		keep(20, "coroutine.wrap(function() cjson.decode(('['):rep(999) .. (']'):rep(999)) coroutine.yield() end) t[i]()"),
		fmt.Sprintf("local t = {} for i = 1, %d do t[-i] = i end redis.call('x')", 130_000/share),
		fmt.Sprintf("local t = {1} for i = 1, %d do t['k' .. i] = 'v' .. i end redis.call('x')", 131_000/share),
		keep(60_000, "{} t[i].x = nil"),
		fmt.Sprintf(recurse, "return 1 .. f(n - 1)", 6000),
		fmt.Sprintf(recurse, "return {"+strings.Repeat("{", 200)+"f(n - 1)"+strings.Repeat("}", 200)+"}", 200),
		fmt.Sprintf(recurse, "return f(n - 1)"+strings.Repeat(" == 1", 5000), 20),
		fmt.Sprintf(recurse, "return ('x'):rep(1e5) == f(n - 1)", 100),
		fmt.Sprintf(recurse, "return 1, f(n - 1, unpack({}, 1, 7000))", 100),
		fmt.Sprintf(recurse, "return (('ab'):gsub('.', function(c) return c == 'a' and ('x'):rep(1e5) or #f(n - 1) end))", 100),
		fmt.Sprintf(recurse, "return tostring(setmetatable({}, {__tostring = function() return (f(n - 1)) end}))", 2000),
	} {
		lease := budget.NewPool("work", 1<<30).Lease(nil)
		var held, leased int64
		before := liveBytes()
		reply, err := runWith(budget.With(t.Context(), lease), source, func() { held, leased = liveBytes()-before, lease.Held() })
		const noise = 512 << 10
		if err != nil || reply.Kind == kv.Error || held > leased+noise || lease.Held() != 0 {
			t.Errorf("%.200s\nheld %d KiB with a lease of %d KiB, and kept %d bytes of that: %s, %v", source, held>>10, leased>>10, lease.Held(), reply.Data, err)
		}
	}
}
