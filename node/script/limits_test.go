package script

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/node/local/budget"
	"shardkv/node/script/lua"
)

// liveBytes returns what the heap and the stacks hold after a collection.
func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}

// hostFunc is a Host that calls a function for every command.
type hostFunc func()

func (f hostFunc) Call([][]byte) (kv.Reply, error)     { f(); return kv.Reply{}, nil }
func (hostFunc) Allows([][]byte) (allowed, known bool) { return true, true }

func runWith(ctx context.Context, source string, host hostFunc) (kv.Reply, error) {
	s, err := compile("", source)
	if err != nil {
		return kv.Reply{}, err
	}
	return s.Run(ctx, Input{Host: host, Timeout: time.Minute})
}

// A block is charged before it runs, so an operator that may be slow has to look at the clock itself.
func TestSlowOperatorsCanBeInterrupted(t *testing.T) {
	powers := ""
	for i := range 31 {
		powers += fmt.Sprintf("[%d] = 1, ", 1<<i)
	}
	const long = "setmetatable({}, {__eq = ('x'):rep(1e5) .. %d})"
	for _, c := range []struct{ setup, operation string }{
		{"local a = {" + powers + strings.Repeat("[3] = 1, ", 300) + "} for i = 1, 300 do a[i] = 1 end", "#a"},
		{fmt.Sprintf("local a, b = "+long+", "+long, 1, 2), "a == b"},
		{"local a = '4e-324'", "a + a"},
		{"local a = '4e-324'", "-a"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		source := c.setup + " local c redis.call('x') " + strings.Repeat("c = "+c.operation+" ", 2000)
		if r, err := runWith(ctx, source, hostFunc(cancel)); !errors.Is(err, context.Canceled) {
			t.Errorf("%s ran to its end: %s, %v", c.operation, r.Data, err)
		}
	}
}

func TestARunLeavesNothingBehind(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // each collection would halve a stack
	goroutines, before := runtime.NumGoroutine(), liveBytes()
	for _, end := range []string{"", "error('x')", "coroutine.wrap(function() pcall(string.rep, 'x', 1e9) end)()"} {
		runWith(t.Context(), `local function f(n) if n > 0 then f(n - 1) end end f(15000)
			local t = {} for i = 1, 100 do t[i] = coroutine.wrap(function() coroutine.yield(('x'):rep(1e5)) end) t[-i] = t[i]() end `+end, nil)
	}
	if kept := liveBytes() - before; kept > 1<<20 || runtime.NumGoroutine() > goroutines {
		t.Errorf("%d KiB and %d goroutines remain", kept>>10, runtime.NumGoroutine()-goroutines)
	}
}

func TestGreedyScriptsWaitOrAreRefused(t *testing.T) {
	const limit = 8 << 20
	clients := testsize.Pick(30, 200)
	pool := budget.NewPool("work", limit)
	s, _ := compile("", "local t = {} for i = 1, 60 do t[i] = ('x'):rep(1e5) redis.call('x') end return #t")
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			host := hostFunc(func() {
				if runtime.Gosched(); pool.Stats().Used > limit+10<<20 { // one script may overdraw
					t.Errorf("%d bytes are in use", pool.Stats().Used)
				}
			})
			if r, err := s.Run(budget.With(t.Context(), pool.Lease(nil)), Input{Host: host, Timeout: time.Minute}); r.Int != 60 {
				t.Error(r, err)
			}
		})
	}
	if wg.Wait(); pool.Stats().Waits == 0 || pool.Stats().Used != 0 {
		t.Errorf("%+v", pool.Stats())
	}
	small := budget.New(budget.Limits{Work: 1 << 20}).Work.Lease(nil)
	_, err := runWith(budget.With(t.Context(), small), "return pcall(string.rep, 'x', 2e6)", nil)
	if _, ok := errors.AsType[budget.Refusal](err); !ok || small.Held() != 0 {
		t.Errorf("%v, with %d bytes still held", err, small.Held())
	}
}

func TestLargeProgramsRun(t *testing.T) {
	list := func(format, separator string, n int) string {
		var parts []string
		for i := range n {
			parts = append(parts, fmt.Sprintf(format, i))
		}
		return strings.Join(parts, separator)
	}
	for source, want := range map[string]int64{
		list("local v%d = 1", " ", 200) + " return (function() return " + list("v%d", "+", 60) + " end)()":         60,
		"return #{" + strings.Repeat("1,", lua.MaxSource/2-10) + "}":                                               lua.MaxSource/2 - 10,
		"return ({" + list("k%d=7", ",", 40_000) + "}).k39999":                                                     7,
		"local x = 1 return " + strings.Repeat("x+", 9999) + "x":                                                   10_000,
		"return #(" + strings.Repeat("'a'..", 9999) + "'a')":                                                       10_000,
		"local x = 4999 if " + list("x == %[1]d then return %[1]d", " elseif ", 5000) + " end":                     4999,
		"local t = {} for i = 1, 1048575 do t[i] = i end return #t":                                                1<<20 - 1,
		"local s, t = ('x'):rep(1e6), {} for i = 1, 1e5 do t[i] = s end return #t":                                 100_000,
		"local n = 0 for i = 1, 20000 do n = n + coroutine.wrap(function() coroutine.yield(1) end)() end return n": 20_000,
	} {
		if r, err := runWith(t.Context(), source, nil); r.Int != want {
			t.Errorf("%.100s: %d, %s, %v, want %d", source, r.Int, r.Data, err, want)
		}
	}
}

func TestSettingsEndWithTheRun(t *testing.T) {
	for range 3 {
		if r, err := runWith(t.Context(), "local s = cjson.encode(1/3) cjson.encode_number_precision(2) return #s", nil); r.Int != 16 {
			t.Error(r, err)
		}
	}
}

func TestAnEvictedScriptStillRuns(t *testing.T) {
	var c Cache
	s, _ := c.Compile([]byte("#!lua\nreturn 7"))
	c.clear()
	if r, err := s.Run(t.Context(), Input{Timeout: time.Minute}); r.Int != 7 || s.program.Load() != nil {
		t.Error(r, err)
	}
}

func TestLongFirstLineIsRefusedCheaply(t *testing.T) {
	source := "#!lua" + strings.Repeat(" a", 8<<20) + "\n"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, scriptErr := compile("", source)
	_, libraryErr := NewLibrary(source)
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; scriptErr == nil || libraryErr == nil || used > 32<<20 {
		t.Errorf("%d bytes allocated: %v, %v", used, scriptErr, libraryErr)
	}
}

func TestFetchingKeysIsNotTheScriptsTime(t *testing.T) {
	s, err := compile("", "for i = 1, 5000 do redis.call('GET', i) end")
	if err != nil {
		t.Fatal(err)
	}
	for newKeys, want := range []error{lua.ErrTime, nil} {
		synctest.Test(t, func(t *testing.T) {
			keys := 0
			roundTrip := hostFunc(func() {
				keys += newKeys
				<-time.After(time.Millisecond)
			})
			_, err := s.Run(t.Context(), Input{Host: roundTrip, Timeout: time.Second, KeysUsed: func() int { return keys }})
			if !errors.Is(err, want) {
				t.Errorf("%d new keys a command: %v, want %v", newKeys, err, want)
			}
		})
	}
}
