package consensus

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// stoodFor is for how long a follower stands still, as the leader's status says.
func stoodFor(l *Replica, id string) time.Duration {
	for _, s := range l.Status().Servers {
		if s.ID == id {
			return s.StandsStill
		}
	}
	return 0
}

// longest is the longest standstill of a follower that the leader tells of
// while time passes; at every look a command is proposed, unless it is "".
func (w *world) longest(l *Replica, id string, d time.Duration, cmd string) (worst time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); pass(100 * time.Millisecond) {
		if cmd != "" {
			w.propose(l, cmd)
		}
		worst = max(worst, stoodFor(l, id))
	}
	return worst
}

// beat is the longest standstill of a follower that is well: a call or two.
const beat = time.Second

// If this fails, a follower whose log takes nothing any more is alive for all
// who look; or one that is well again is said to stand still.
func TestStandstillIsTold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		faults := w.withFaults()
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		w.same("x")
		others := w.others(l)
		sick, well := others[0], others[1]
		faults[sick].refuses.Store(true)
		if s := w.longest(l, sick, time.Minute, ""); s > 0 {
			t.Fatalf("%v though it lacks nothing", s)
		}
		w.propose(l, "y") // one command is enough
		w.until(15*time.Second, "standstill", func() bool { return stoodFor(l, sick) >= 5*time.Second })
		w.until(time.Minute, "longer standstill", func() bool { return stoodFor(l, sick) >= 30*time.Second })
		if s := stoodFor(l, well) + stoodFor(l, l.c.ID); s > beat {
			t.Fatalf("the others stand still for %v", s)
		}
		faults[sick].refuses.Store(false)
		w.until(15*time.Second, "end of the standstill", func() bool { return stoodFor(l, sick) == 0 })
		w.same("x", "y")
		faults[sick].refuses.Store(true)
		w.propose(l, "z")
		w.until(15*time.Second, "new standstill", func() bool { return stoodFor(l, sick) >= 5*time.Second })
		if err := l.Transfer(context.Background(), well); err != nil {
			t.Fatal(err)
		}
		next := w.leader(l.c.ID)
		if s := stoodFor(l, sick); s > 0 {
			t.Errorf("%v from one that leads no more", s)
		}
		w.until(15*time.Second, "standstill under the next leader", func() bool { return stoodFor(next, sick) >= 5*time.Second })
		if err := next.Transfer(context.Background(), l.c.ID); err != nil {
			t.Fatal(err)
		}
		w.leader(next.c.ID)
		if s := w.longest(l, sick, 2*time.Second, ""); s > 2*time.Second {
			t.Errorf("%v from one that leads again for 2 s", s)
		}
	})
}

// If this fails, a follower is said to stand still after a quiet time, while it
// is away, or while it catches up with what it missed.
func TestNoFalseStandstill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		id := w.others(l)[0]
		pass(5 * time.Minute)
		if s := w.longest(l, id, 10*time.Second, "y"); s > beat {
			t.Errorf("%v after a quiet time", s)
		}
		w.stop(id)
		if s := w.longest(l, id, time.Minute, "z"); s > beat {
			t.Errorf("%v while it is away", s)
		}
		w.start(id)
		if s := w.longest(l, id, 30*time.Second, "z"); s > beat {
			t.Errorf("%v after it came back", s)
		}
		w.same(w.machine(l.c.ID).commands()...)
	})
}

// If this fails, a follower that receives a copy for a minute is said to stand
// still.
func TestStandstillAndSnapshots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tune = func(c *Config) { c.Timing.RPC = 2 * time.Minute }
		l, all := lag(w)
		tune := w.tune
		w.tune = func(c *Config) {
			tune(c)
			c.Timing.RPC = 2 * time.Minute
			c.Machine.(*machine).slow = time.Minute
		}
		w.start("c")
		if s := w.longest(l, "c", 50*time.Second, ""); s > beat {
			t.Errorf("%v while it installs a copy", s)
		}
		if n := len(w.machine("c").commands()); n == len(all) {
			t.Fatal("the copy was installed too soon")
		}
		w.until(time.Minute, "copy", func() bool { return len(w.machine("c").commands()) == len(all) })
	})
}

// If this fails, nodes that are restarted one after the other leave a group without a
// majority: the follower that is back waits for its entries while the next one is down.
func TestFollowerThatIsBackIsNotKeptWaiting(t *testing.T) {
	t.Parallel()
	leaves := map[string]func(w *world) (leader *Replica, gone string){
		"between appends": func(w *world) (*Replica, string) {
			l := w.form("a", "b", "c")
			gone := w.others(l)[0]
			w.stop(gone)
			w.propose(l, "x")
			return l, gone
		},
		"during a copy": func(w *world) (*Replica, string) {
			l, _ := lag(w)
			tune := w.tune
			w.tune = func(c *Config) { tune(c); c.Machine.(*machine).slow = 2 * time.Second }
			w.start("c")
			pass(time.Second)
			w.stop("c")
			w.tune = tune
			return l, "c"
		},
	}
	for how, leave := range leaves {
		for _, away := range []time.Duration{7 * time.Second, 12 * time.Second, 24 * time.Second, time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				l, gone := leave(w)
				pass(away)
				w.start(gone)
				pass(time.Second)
				for _, id := range w.others(l) {
					if id != gone {
						w.stop(id)
					}
				}
				start := time.Now()
				if _, err := l.Propose(t.Context(), []byte("y")); err != nil || time.Since(start) > 100*time.Millisecond {
					t.Errorf("it left %s for %v: then a proposal took %v: %v", how, away, time.Since(start), err)
				}
			})
		}
	}
}

// If this fails, a leader that has nobody to hand over to tries a voter that is away, and
// ends itself when the second such transfer hangs.
func TestNoTransferToWhoIsAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		faults := w.withFaults()
		l := w.form("a", "b", "c")
		others := w.others(l)
		w.stop(others[0])
		faults[others[1]].refuses.Store(true)
		go l.Propose(t.Context(), []byte("x"))
		pass(time.Minute)
		for range 3 {
			if err := l.Transfer(t.Context()); !errors.Is(err, errNoHeir) {
				t.Errorf("transfer: %v", err)
			}
		}
		faults[others[1]].refuses.Store(false)
		pass(15 * time.Second)
		w.propose(l, "y")
	})
}
