package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/version"
)

// blackHole loses the large writes from or to one server.
type blackHole struct {
	sick    string
	out, in bool
	above   int
}

// holedConn is silent from its first lost write on, as TCP is.
type holedConn struct {
	net.Conn
	loses func(size int) bool
	stuck atomic.Bool
}

func (c *holedConn) Write(p []byte) (int, error) {
	if c.stuck.Load() || c.loses(len(p)) {
		c.stuck.Store(true)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// withBlackHole returns the switch of a fault that is off.
func (w *world) withBlackHole() *atomic.Pointer[blackHole] {
	hole := new(atomic.Pointer[blackHole])
	w.shape = func(from, to string, c net.Conn) net.Conn {
		return &holedConn{Conn: c, loses: func(size int) bool {
			h := hole.Load()
			return h != nil && size > h.above && (h.out && from == h.sick || h.in && to == h.sick)
		}}
	}
	return hole
}

func losingPackets(l *Replica) (ids []string) {
	for _, s := range l.Status().Servers {
		if s.LosesPackets {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

var blackHoles = map[string]blackHole{
	"both ways":         {out: true, in: true, above: 1400},
	"outgoing":          {out: true, above: 1400},
	"incoming":          {in: true, above: 1400},
	"only jumbo frames": {out: true, above: 8500},
}

// If this fails, heartbeats keep a leader that cannot replicate or get requests, or it gets the lead back.
func TestLeaderThatLosesLargePackets(t *testing.T) {
	t.Parallel()
	for name, h := range blackHoles {
		for _, ids := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}} {
			t.Run(fmt.Sprint(name, len(ids)), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					hole := w.withBlackHole()
					old := w.form(ids...)
					pass(3 * time.Second)
					h.sick = old.c.ID
					hole.Store(new(h))
					start := time.Now()
					large := strings.Repeat("x", 20<<10)
					go old.Propose(context.Background(), []byte(large))
					next := w.leader(h.sick)
					if took := time.Since(start); took > 10*time.Second {
						t.Errorf("another leads after %v", took)
					}
					pass(time.Second)
					w.wantShunned(next, h.sick, large)

					hole.Store(nil)
					pass(15 * time.Second)
					if err := next.Transfer(t.Context(), h.sick); err != nil || losingPackets(next) != nil {
						t.Errorf("once the link is mended: %v, %v", err, losingPackets(next))
					}
				})
			})
		}
	}
}

// wantShunned checks for a minute that a leader serves, stays and does not hand over to a sick voter.
func (w *world) wantShunned(l *Replica, sick, cmd string) {
	w.t.Helper()
	term := l.Term()
	for range 60 {
		w.propose(l, cmd)
		if err := l.Transfer(context.Background(), sick); !errors.Is(err, errNoHeir) || l.Term() != term {
			w.t.Fatalf("transfer: %v; term %d, was %d", err, l.Term(), term)
		}
		pass(time.Second)
	}
	if got := losingPackets(l); !slices.Equal(got, []string{sick}) {
		w.t.Errorf("the leader names %v, want %s", got, sick)
	}
}

func TestFollowerThatLosesLargePackets(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"both ways", "outgoing", "incoming"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			hole := w.withBlackHole()
			l := w.form("a", "b", "c")
			h := blackHoles[name]
			h.sick = w.others(l)[0]
			hole.Store(&h)
			pass(3 * time.Second)
			w.wantShunned(l, h.sick, strings.Repeat("x", 20<<10))
		})
	}
}

// slowConn takes a second for each 100 KB, in pieces.
type slowConn struct{ net.Conn }

func (c slowConn) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, 10_000) {
		pass(time.Duration(len(piece)) * 10 * time.Microsecond)
		n, err := c.Conn.Write(piece)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// If this fails, a fault that any leader would meet sends the lead round in a circle.
func TestStalledEntriesAloneKeepTheLeader(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"slow links", "full disks"} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			faults := w.withFaults()
			if fault == "slow links" {
				w.shape = func(_, _ string, c net.Conn) net.Conn { return slowConn{c} }
			}
			l := w.form("a", "b", "c")
			for _, id := range w.others(l) {
				faults[id].refuses.Store(fault == "full disks")
			}
			before := l.Status()
			go l.Propose(context.Background(), make([]byte, 1<<20))
			pass(time.Minute)
			if s := l.Status(); !s.Leading || s.Term != before.Term || s.Commit != before.Commit || losingPackets(l) != nil {
				t.Errorf("%s: %+v, was %+v", fault, s, before)
			}
		})
	}
}

func TestNoProbesBelowTheirVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.tune = func(c *Config) { c.Version = func() version.Cluster { return version.LinkProbes - 1 } }
		w.shape = func(_, _ string, c net.Conn) net.Conn {
			return &holedConn{Conn: c, loses: func(size int) bool {
				if size > 1400 {
					t.Errorf("a write of %d bytes", size)
				}
				return false
			}}
		}
		w.form("a", "b", "c")
		pass(10 * time.Second)
	})
}

// If this fails, the lead goes round for ever, where any leader could serve small requests.
func TestAllLinksLoseLargePackets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.shape = func(_, _ string, c net.Conn) net.Conn {
			return &holedConn{Conn: c, loses: func(size int) bool { return size > 1400 }}
		}
		w.form("a", "b", "c")
		pass(time.Minute)
		l := w.leader()
		for range 18 {
			pass(10 * time.Second)
			w.propose(l, "small")
		}
	})
}

// If this fails, a sick host that wins another election keeps the lead.
func TestSickLeaderStepsDownEveryTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		hole := w.withBlackHole()
		sick := w.form("a", "b", "c")
		for range 3 {
			hole.Store(&blackHole{sick: sick.c.ID, out: true, in: true, above: 1400})
			pass(10 * time.Second)
			if sick.Status().Leading {
				t.Fatal("it still leads")
			}
			hole.Store(nil)
			pass(15 * time.Second)
			if err := w.leader(sick.c.ID).Transfer(t.Context(), sick.c.ID); err != nil {
				t.Fatal(err)
			}
			pass(time.Second)
		}
	})
}
