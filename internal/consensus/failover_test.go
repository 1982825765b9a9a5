package consensus

import (
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// failOver stops the leader, and wants a new one after one election and no election timeout.
func (w *world) failOver(l *Replica) *Replica {
	w.t.Helper()
	w.propose(l, "x")
	term, start := l.Term(), time.Now()
	w.stop(l.c.ID)
	next := w.leader()
	if took := time.Since(start); next.Term() != term+1 || took >= l.c.Timing.Election/2 {
		w.t.Fatalf("%d elections in %v of simulated time", next.Term()-term, took)
	}
	return next
}

func TestDeadLeaderIsReplacedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		for _, added := range []string{"d", "e", "f"} {
			pass(time.Second)
			old := l.c.ID
			l = w.failOver(l)
			w.start(old)
			w.start(added)
			if err := l.AddVoter(t.Context(), added); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestFailoverSkipsVoterThatLags(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		pass(time.Second)
		first := slices.Min(w.others(l))
		w.cut(l.c.ID, first)
		w.stop(first)
		w.start(first)
		w.failOver(l)
	})
}

// failingDials are streams whose dials fail with the error that is stored for their link.
type failingDials struct {
	Streams
	id     string
	faults *sync.Map
}

func (s failingDials) Dial(to string, timeout time.Duration) (net.Conn, error) {
	if err, ok := s.faults.Load([2]string{s.id, to}); ok {
		return nil, err.(error)
	}
	return s.Streams.Dial(to, timeout)
}

func TestLiveLeaderStays(t *testing.T) {
	for name, c := range map[string]struct {
		dials  [2]error // of each follower to the leader
		resets int      // followers whose connections from the leader are closed
	}{
		"reconnects":                 {resets: 2},
		"too busy to accept":         {[2]error{os.ErrDeadlineExceeded, os.ErrDeadlineExceeded}, 2},
		"one follower is refused":    {[2]error{syscall.ECONNREFUSED}, 2},
		"both refused, one hears it": {[2]error{syscall.ECONNREFUSED, syscall.ECONNREFUSED}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, faults := newWorld(t), new(sync.Map)
				w.tune = func(c *Config) { c.Streams = failingDials{c.Streams, c.ID, faults} }
				l := w.form("a", "b", "c")
				term, followers := l.Term(), w.others(l)
				for i, err := range c.dials {
					if err != nil {
						faults.Store([2]string{followers[i], l.c.ID}, err)
					}
				}
				for range 10 {
					w.propose(l, "x")
					for _, id := range followers[:c.resets] {
						w.streams[l.c.ID].sever([2]string{l.c.ID, id})
					}
					pass(time.Second)
				}
				if err := l.Remove(t.Context(), followers[0]); err != nil {
					t.Fatal(err)
				}
				w.streams[l.c.ID].sever([2]string{l.c.ID, followers[0]})
				pass(time.Second)
				if l.Term() != term || !l.Status().Ready {
					t.Errorf("term %d became %d", term, l.Term())
				}
			})
		})
	}
}
