package procs

import (
	"os"
	"runtime"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestCrowded(t *testing.T) {
	const none = -1
	for _, c := range []struct {
		name string
		idle map[int]float64
		used float64
		want int
	}{
		{"neighbours queue on one core", map[int]float64{0: 0.08, 1: 0.46}, 0.33, 0},
		{"all have left for the other", map[int]float64{0: 0.67, 1: 0.07}, 0.33, 1},
		{"even", map[int]float64{0: 0.18, 1: 0.22}, 0.33, none},
		{"both full", map[int]float64{0: 0, 1: 0}, 0.33, none},
		{"alone on a host", map[int]float64{0: 1, 1: 0.2, 2: 1, 3: 1}, 0.75, none},
		{"beside a busy program", map[int]float64{4: 1, 5: 0.7, 6: 0}, 0.3, 6},
		{"one core", map[int]float64{3: 0}, 0.33, none},
		{"nothing is known", nil, 0.33, none},
	} {
		got, ok := crowded(c.idle, c.used)
		if !ok {
			got = none
		}
		if got != c.want {
			t.Errorf("%s: core %d, want %d", c.name, got, c.want)
		}
	}
}

// giveCores has all threads use those cores.
func giveCores(to unix.CPUSet) {
	seen := map[int]bool{}
	changeThreads(func(id int) bool {
		first := !seen[id]
		seen[id] = true
		return unix.SchedSetaffinity(id, &to) == nil && first
	})
}

// crowdCore has c look for long enough at a machine of which that core is never idle, and
// the others always.
func crowdCore(c *crowd, core int) {
	for range 60 { // crowdChance leaves it a chance of 1 in 10^13 to do nothing
		c.idleShares(time.Now().Add(-time.Hour))
		for other := range c.idle {
			if other != core {
				c.idle[other] -= time.Hour.Seconds()
			}
		}
		before := c.until
		if c.look(0.3); c.until != before {
			break
		}
	}
	c.keepOff(true)
}

// If this fails, a process stays on a crowded core, stays off one for good, or takes one
// that its operator has denied it. On a large machine, or a part of one, it keeps all.
func TestKeepOff(t *testing.T) {
	defer giveCores(coresOf(os.Getpid()))
	var every, only unix.CPUSet
	every.Fill()
	giveCores(every)
	usual, first := coresOf(os.Getpid()), 0
	for !usual.IsSet(first) {
		first++
	}
	only.Set(first)
	var probe crowd
	probe.idleShares(time.Now())
	narrow := usual
	if n := usual.Count(); n > 1 && n == len(probe.idle) && runtime.NumCPU() <= crowdCores {
		narrow.Clear(first)
	}
	expect := func(when string, want unix.CPUSet) {
		t.Helper()
		for _, thread := range threads() {
			id, _ := strconv.Atoi(thread)
			if has := coresOf(id); has.Count() > 0 && has != want {
				t.Fatalf("%s: thread %d has cores %b, want %b", when, id, has[0], want[0])
			}
		}
	}
	for name, step := range map[string]struct {
		do   func(*crowd)
		want unix.CPUSet
	}{
		"still crowded":       {func(c *crowd) { crowdCore(c, first) }, narrow},
		"several processors":  {func(c *crowd) { c.keepOff(false) }, usual},
		"one processor again": {func(c *crowd) { c.keepOff(false); c.keepOff(true) }, narrow},
		"crowded here":        {func(c *crowd) { crowdCore(c, first+1) }, usual},
		"idle":                {func(c *crowd) { c.look(0); c.keepOff(true) }, usual},
		"time is up":          {func(c *crowd) { c.until = time.Now().Add(-time.Second); c.look(0.3); c.keepOff(true) }, usual},
		"the operator's":      {func(c *crowd) { giveCores(only); c.keepOff(false); crowdCore(new(crowd), first) }, only},
		"without files":       {func(c *crowd) { withoutFiles(t, func() { c.keepOff(false) }); c.keepOff(false) }, usual},
	} {
		giveCores(every)
		c := new(crowd)
		crowdCore(c, first)
		expect("at first", narrow)
		step.do(c)
		expect(name, step.want)
	}
}

// withoutFiles calls do while the process can open none.
func withoutFiles(t *testing.T, do func()) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	do()
}
