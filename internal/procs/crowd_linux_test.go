package procs

import (
	"os"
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
		{"one core is allowed", map[int]float64{3: 0}, 0.33, none},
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

// If this fails, a process stays off a core for good, or takes one that its operator has
// denied it. On a single core there is nothing to keep off.
func TestKeepOff(t *testing.T) {
	var usual unix.CPUSet
	if err := unix.SchedGetaffinity(os.Getpid(), &usual); err != nil {
		t.Fatal(err)
	}
	first := 0
	for !usual.IsSet(first) {
		first++
	}
	narrow, only := usual, unix.CPUSet{}
	if only.Set(first); usual.Count() > 1 {
		narrow.Clear(first)
	}
	give := func(to unix.CPUSet) {
		changeThreads(func(id int) bool {
			var has unix.CPUSet
			return unix.SchedGetaffinity(id, &has) == nil && has != to && unix.SchedSetaffinity(id, &to) == nil
		})
	}
	defer give(usual)
	expect := func(when string, want unix.CPUSet) {
		t.Helper()
		for _, thread := range threads() {
			var has unix.CPUSet
			if id, _ := strconv.Atoi(thread); unix.SchedGetaffinity(id, &has) == nil && has != want {
				t.Fatalf("%s: thread %d has cores %b, want %b", when, id, has[0], want[0])
			}
		}
	}
	const busy = 0.5
	for name, step := range map[string]struct {
		do   func(*crowd)
		want unix.CPUSet
	}{
		"still crowded":       {func(c *crowd) { c.leave(first, time.Now()); c.keepOff(true) }, narrow},
		"several processors":  {func(c *crowd) { c.keepOff(false) }, usual},
		"one processor again": {func(c *crowd) { c.keepOff(false); c.keepOff(true) }, narrow},
		"crowded here":        {func(c *crowd) { c.leave(first+1, time.Now()); c.keepOff(true) }, usual},
		"idle":                {func(c *crowd) { c.look(0); c.keepOff(true) }, usual},
		"time is up":          {func(c *crowd) { c.until = time.Now().Add(-time.Second); c.look(busy); c.keepOff(true) }, usual},
		"the operator's":      {func(c *crowd) { give(only); c.forget() }, only},
	} {
		give(usual)
		c := &crowd{usual: usual}
		c.leave(first, time.Now())
		c.keepOff(true)
		expect("at first", narrow)
		step.do(c)
		expect(name, step.want)
	}
}

// If this fails, no core is ever found crowded, or one that the process may not use.
func TestIdleShares(t *testing.T) {
	var c crowd
	if c.look(0.5); len(c.idle) == 0 || !c.until.IsZero() {
		t.Fatalf("after the first look: %d cores are known, one is avoided until %v", len(c.idle), c.until)
	}
	for core := range c.idle {
		c.usual.Zero()
		c.usual.Set(core)
		c.idle[core] -= 900 // of the 1,000 s below
		shares := c.idleShares(c.at.Add(1000 * time.Second))
		if len(shares) != 1 || shares[core] < 0.89 || shares[core] > 0.99 {
			t.Errorf("shares %v, want 0.9 of core %d", shares, core)
		}
		return
	}
}
