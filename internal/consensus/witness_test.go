package consensus

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, a leader that was cut off answers a read that another server
// vouched for with what was overwritten before the read began. What a server said
// may be long on its way: all that was ever said is believed again and again.
func TestWitnessOfACutOffLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tune = func(c *Config) {
			if c.ID == "a" { // its clock is slow: it gives up late
				c.Timing.Election = 3 * time.Second
			}
		}
		old := w.form("a", "b", "c")
		if old.c.ID != "a" {
			t.Fatalf("%s leads", old.c.ID)
		}
		w.propose(old, "x")
		pass(time.Second)
		w.cut("a", "b")
		w.cut("a", "c")
		var newest atomic.Uint64 // index of what the others acknowledged
		var others sync.WaitGroup
		others.Go(func() {
			next := w.leader("a")
			for i := range 50 {
				w.propose(next, fmt.Sprint(i))
				newest.Store(next.fsm.meta().Index)
				pass(10 * time.Millisecond)
			}
		})
		type said struct {
			Witness
			before uint64
		}
		var all []said
		late := 0
		for end := time.Now().Add(2 * time.Second); time.Now().Before(end); pass(5 * time.Millisecond) {
			for _, id := range []string{"b", "c"} {
				before := newest.Load()
				all = append(all, said{Witness{id, w.replicas[id].Term()}, before})
			}
			for _, s := range all {
				index, ok := old.indexFor(s.Witness)
				if ok && index < s.before {
					t.Fatalf("read at %d, %d was acknowledged before", index, s.before)
				}
				if ok && newest.Load() > index {
					late++
				}
			}
		}
		others.Wait()
		if late == 0 {
			t.Fatal("no read of the old leader was vouched for while another led")
		}
	})
}

// If this fails, a voter that is left alone goes on handing each read to a probe.
func TestLoneVoterStopsProbing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b")
		alone := func() bool {
			if _, err := l.ReadIndex(t.Context()); err != nil {
				t.Fatal(err)
			}
			_, ok := l.indexFor(Witness{})
			return ok
		}
		if alone() {
			t.Error("one of two voters is a majority")
		}
		if err := l.Remove(t.Context(), w.others(l)[0]); err != nil {
			t.Fatal(err)
		}
		if !alone() {
			t.Error("the last voter is no majority")
		}
	})
}

// If this fails, less than a majority is taken for one.
func TestWitnessMakesAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, ok := newWorld(t).form("a").indexFor(Witness{}); !ok {
			t.Error("a lone voter is no majority")
		}
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		term, other := l.Term(), w.others(l)[0]
		expect := func(w Witness, want bool) {
			t.Helper()
			if index, ok := l.indexFor(w); ok != want || ok && index < l.fsm.meta().Index {
				t.Errorf("%+v: index %d, %v", w, index, ok)
			}
		}
		expect(Witness{other, term}, true)
		expect(Witness{other, term - 1}, false)
		expect(Witness{other, term + 1}, false)
		expect(Witness{l.c.ID, term}, false)
		expect(Witness{"d", term}, false)
		expect(Witness{}, false)
		w.start("d")
		if err := l.AddNonvoter(context.Background(), "d"); err != nil {
			t.Fatal(err)
		}
		expect(Witness{"d", term}, false)
		expect(Witness{other, term}, true)
		if err := l.AddVoter(context.Background(), "d"); err != nil {
			t.Fatal(err)
		}
		expect(Witness{"d", term}, false)
		expect(Witness{other, term}, false)
		follower := w.replicas[other]
		if _, ok := follower.indexFor(Witness{l.c.ID, term}); ok {
			t.Error("a follower gives an index")
		}
	})
}
