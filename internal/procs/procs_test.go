package procs

import (
	"runtime"
	"testing"
	"time"
)

// TestLoad: one processor is enough once the load has been low for a while, and until it
// is high.
func TestLoad(t *testing.T) {
	var l load
	for i, look := range []struct {
		used   float64
		faults int64
		times  int
		one    bool // at the last of those times
	}{
		{free / 2, 0, calm - 1, false},
		{(free + full) / 2, 0, 1, false}, // neither low nor high: begins anew
		{free / 2, 0, calm - 1, false},
		{free / 2, mostFaults, 1, true},
		{(free + full) / 2, 0, 2 * calm, true},
		{1, 0, 1, false},
		{free / 2, 0, calm, true},
		{0, mostFaults + 1, 1, false},
	} {
		for range look.times {
			l.look(look.used, look.faults)
		}
		if one := l.one(); one != look.one {
			t.Errorf("step %d: one processor is enough: %v, want %v", i, one, look.one)
		}
	}
}

// If this fails, every checkpoint is followed by 100 ms on several processors, or a process
// that spreads often changes their number each time, or never notices that one is too few.
func TestSpreadEndsSoon(t *testing.T) {
	l := load{quiet: calm}
	var now use
	step := func(after time.Duration, used float64, turned, busy bool) time.Duration {
		now = now.plus(use{time: after, cpu: time.Duration(used * float64(after))})
		next, _ := l.step(now, turned, busy)
		return next
	}
	// round has a Spread that takes a whole processor follow half a look's time at some load.
	round := func(used float64) {
		t.Helper()
		if step(every/2, used, true, true); l.one() {
			t.Fatal("one processor in a Spread")
		}
		step(every, 1, false, true)
		if next := step(every/2, 1, true, false); l.one() || next != linger {
			t.Fatalf("at its end one processor: %v, the next step after %v", l.one(), next)
		}
		step(linger, 1, false, false)
	}
	for range 2 * calm {
		if round(free / 2); !l.one() {
			t.Fatal("several processors after it")
		}
	}
	step(soon/2, 0, true, true)
	if next := step(linger, 0, true, false); next != every {
		t.Errorf("after one that came soon they stay for %v, want %v", next, every)
	}
	step(every, 0, false, false)
	round(1)
	if round(1); l.one() {
		t.Error("one processor, which is busy all the time between")
	}
}

// TestTune: an idle process has one processor, and several while somebody asks for them;
// in the end the runtime's default.
func TestTune(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	was := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(was)
	runtime.SetDefaultGOMAXPROCS()
	before := runtime.GOMAXPROCS(0)
	await := func(want int) {
		t.Helper()
		for begun := time.Now(); runtime.GOMAXPROCS(0) != want; <-time.After(time.Millisecond) {
			if time.Since(begun) > time.Minute {
				t.Fatalf("%d processors, want %d", runtime.GOMAXPROCS(0), want)
			}
		}
	}
	stop := Tune()
	await(1)
	end := Spread()
	await(max(least, before))
	end()
	await(1)
	stop()
	await(before)
}
