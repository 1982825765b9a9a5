package consensus

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// lateStreams delay each answer to a peer.
type lateStreams struct {
	Streams
	delay *atomic.Int64
}

func (s lateStreams) Accept() (net.Conn, error) {
	c, err := s.Streams.Accept()
	return lateConn{c, s.delay}, err
}

type lateConn struct {
	net.Conn
	delay *atomic.Int64
}

func (c lateConn) Write(b []byte) (int, error) {
	passUntil(context.Background(), time.Duration(c.delay.Load()))
	return c.Conn.Write(b)
}

// If this fails, a leader steps down because its followers are short of CPU, or stays
// though they are silent.
func TestLeaderOutlastsSlowFollowers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, delay := newWorld(t), new(atomic.Int64)
		w.tune = func(c *Config) {
			c.Streams = lateStreams{c.Streams, delay}
			if c.ID != "a" { // their timers run late as well
				c.Timing.Election = 3 * time.Second
			}
		}
		l := w.form("a", "b", "c")
		term, election := l.Term(), l.c.Timing.Election
		delay.Store(int64(2 * election))
		for range 10 {
			w.propose(l, "x")
		}
		if l.Term() != term {
			t.Errorf("term %d became %d", term, l.Term())
		}
		delay.Store(0)
		pass(time.Second)
		delay.Store(int64(6 * election))
		w.until(4*election, "step down", func() bool { return !l.Status().Leading })
	})
}

// If this fails, a leader reads each large entry many times for a follower that is behind.
func TestCatchingUpReadsEntriesOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const entries = 24
		w := newWorld(t)
		faults := w.withFaults()
		tune := w.tune
		w.tune = func(c *Config) { tune(c); c.Bounds.SnapshotBytes = 1 << 40 }
		l := w.form("a", "b", "c")
		away := w.others(l)[0]
		w.stop(away)
		pass(time.Second)
		for range entries {
			w.propose(l, strings.Repeat("x", 1<<20))
		}
		reads := &faults[l.c.ID].reads
		reads.Store(0)
		w.start(away)
		w.same(w.machine(l.c.ID).commands()...)
		if n := reads.Load(); n > entries*3/2 {
			t.Errorf("%d reads for %d entries", n, entries)
		}
	})
}

// If this fails, raising the cluster version, which closes every peer connection, costs an election.
func TestLeaderOutlastsReconnects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		w.same("x")
		for i := range 50 {
			for _, id := range w.others(l) {
				w.streams[l.c.ID].sever([2]string{l.c.ID, id})
			}
			for range 100 + i {
				pass(10 * time.Millisecond)
				for id, r := range w.replicas {
					if got := r.Status().LeaderID; got != l.c.ID {
						t.Fatalf("%s follows %q", id, got)
					}
				}
			}
		}
	})
}

// If this fails, a leader gives up since its followers' disks are slow, or a follower
// stands for election since it can append nothing.
func TestHeartbeatsAreEnough(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		platters, faults := w.onPlatters(true), w.withFaults()
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		w.same("x")
		followed := func(what string) {
			t.Helper()
			for range 150 {
				pass(10 * time.Millisecond)
				for id, r := range w.replicas {
					if st := r.Status(); st.LeaderID != l.c.ID {
						t.Fatalf("%s: %s follows %q", what, id, st.LeaderID)
					}
				}
			}
		}
		others := w.others(l)
		for _, id := range others {
			platters[id].stops.Store(true)
		}
		result := send(l, "y")
		followed("slow disks")
		for _, id := range others {
			platters[id].turn()
		}
		if err := <-result; err != nil {
			t.Fatal(err)
		}
		faults[others[0]].refuses.Store(true)
		w.propose(l, "z")
		followed("a disk that takes nothing")
		faults[others[0]].refuses.Store(false)
		w.same("x", "y", "z")
	})
}

// If this fails, a leader whose followers are gone takes writes for the whole of its lease.
func TestLeaderWithoutQuorumStepsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c", "d")
		term := l.Term()
		w.stop(w.others(l)[0])
		pass(5 * time.Second)
		w.propose(l, "x")
		w.stop(w.others(l)[0])
		w.until(5*l.c.Timing.Election/2, "step down", func() bool { return !l.Status().Leading })
		if s := l.Status(); s.LeaderID != "" || s.Term != term {
			t.Errorf("after term %d: %+v", term, s)
		}
	})
}
