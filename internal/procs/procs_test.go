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
		one := false
		for range look.times {
			one = l.one(look.used, look.faults)
		}
		if one != look.one {
			t.Errorf("step %d: one processor is enough: %v, want %v", i, one, look.one)
		}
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
