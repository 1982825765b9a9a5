package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// platter is the disk under a log.
type platter struct {
	stops atomic.Bool   // syncs wait for turns
	turns chan struct{} // closed: it turns again
	fails atomic.Bool
	delay atomic.Int64 // of each sync, in nanoseconds
}

func (p *platter) sync() error {
	if p.stops.Load() {
		<-p.turns
	}
	if d := p.delay.Load(); d > 0 {
		<-time.After(time.Duration(d))
	}
	if p.fails.Load() {
		return syscall.EIO
	}
	return nil
}

// turn ends what stops has begun.
func (p *platter) turn() {
	p.stops.Store(false)
	close(p.turns)
}

// onPlatters returns the disks of the replicas that are started from now on. Answers
// of followers are held back only if held.
func (w *world) onPlatters(held bool) map[string]*platter {
	w.platters = map[string]*platter{}
	if !held {
		w.opened = func(r *Replica) { r.trans.WaitDurable = func(uint64) error { return nil } }
	}
	return w.platters
}

// send proposes a command and returns where its result will be.
func send(r *Replica, cmd string) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := r.Propose(context.Background(), []byte(cmd))
		result <- err
	}()
	return result
}

// has tells whether the log of the replica has the command as its last entry.
func has(r *Replica, cmd string) bool {
	var l raft.Log
	err := r.log.GetLog(r.raft.LastIndex(), &l)
	return err == nil && strings.HasSuffix(string(l.Data), cmd)
}

// If this fails, a write takes two syncs one after the other; or it is answered,
// or applied, when only one disk has it. Without the hold that is so.
func TestSyncWhileReplicating(t *testing.T) {
	t.Parallel()
	for _, held := range []bool{true, false} {
		t.Run(fmt.Sprint("held ", held), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				platters := w.onPlatters(held)
				var slowest atomic.Int64
				w.tune = func(c *Config) {
					c.Metrics.Stored = func(took time.Duration, _, _ int) { slowest.Store(max(slowest.Load(), int64(took))) }
				}
				l := w.form("a", "b", "c")
				w.propose(l, "x")
				w.same("x")
				others := w.others(l)
				w.stop(others[0]) // two disks are left: both must have it
				platters[l.c.ID].stops.Store(true)
				result := send(l, "y")
				w.until(time.Second, "entry on the follower", func() bool { return has(w.replicas[others[1]], "y") })
				next := send(l, "z")
				pass(time.Second)
				answered := len(result) > 0
				if applied := len(w.machine(l.c.ID).commands()) == 2; answered == held || applied == held {
					t.Errorf("with one durable copy: answered %v, applied %v", answered, applied)
				}
				if !has(l, "y") {
					t.Error("a second append was written behind one that is not synced")
				}
				if st := l.Status(); !st.Ready {
					t.Error("the leader has stepped down for a disk that is slow")
				}
				platters[l.c.ID].turn()
				if err := errors.Join(<-result, <-next); err != nil {
					t.Fatal(err)
				}
				w.same("x", "y", "z")
				if d := time.Duration(slowest.Load()); d < time.Second || d > 2*time.Second {
					t.Errorf("the slowest append is said to have taken %v", d)
				}
			})
		})
	}
}

// If this fails, a leader goes on with a log that its disk does not have, or its
// group is without a leader for long.
func TestLeaderFailsToSync(t *testing.T) {
	t.Parallel()
	for _, hangs := range []bool{true, false} {
		t.Run(fmt.Sprint("hangs ", hangs), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				platters := w.onPlatters(true)
				l := w.form("a", "b", "c")
				w.propose(l, "x")
				p := platters[l.c.ID]
				p.stops.Store(true)
				p.fails.Store(!hangs)
				start, result := time.Now(), send(l, "y")
				for _, id := range w.others(l) {
					w.until(time.Second, "entry on "+id, func() bool { return has(w.replicas[id], "y") })
				}
				if !hangs {
					p.turn()
				}
				if err := <-l.Failed(); !errors.Is(err, ErrStalled) || errors.Is(err, ErrHangs) != hangs {
					t.Fatalf("failed with %v", err)
				}
				if err := <-result; !errors.Is(err, ErrInDoubt) {
					t.Fatalf("proposal: %v", err)
				}
				w.propose(w.leader(l.c.ID), "z")
				if took := time.Since(start); took > 5*time.Second {
					t.Errorf("next leader after %v", took)
				}
				if hangs {
					p.turn()
				}
				w.stop(l.c.ID)
				w.start(l.c.ID)
				w.same("x", "y", "z")
			})
		})
	}
}

// If this fails, a crash of a leader in the middle of an append costs its replica,
// or what was acknowledged before.
func TestCrashBeforeSync(t *testing.T) {
	t.Parallel()
	for _, kept := range []float64{0, 0.1, 0.5, 0.9, 1} {
		t.Run(fmt.Sprint("kept ", kept), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				platters := w.onPlatters(true)
				l := w.form("a", "b", "c")
				w.propose(l, "x")
				platters[l.c.ID].stops.Store(true)
				before := filesIn(t, l.c.Dir)
				long := "y" + strings.Repeat(".", 9000)
				result := send(l, long)
				for _, id := range w.others(l) {
					w.until(time.Second, "entry on "+id, func() bool { return has(w.replicas[id], long) })
				}
				files := filesIn(t, l.c.Dir)
				platters[l.c.ID].turn()
				if err := <-result; err != nil {
					t.Fatal(err)
				}
				w.stop(l.c.ID)
				if err := os.RemoveAll(l.c.Dir); err != nil {
					t.Fatal(err)
				}
				for name, b := range files {
					if strings.HasSuffix(name, ".wal") {
						last, end := framesEnd(before[name]), framesEnd(b)
						clear(b[last+int(kept*float64(end-last)) : end])
					}
					path := filepath.Join(l.c.Dir, name)
					if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, b, 0o600)); err != nil {
						t.Fatal(err)
					}
				}
				r := w.start(l.c.ID)
				if n := len(w.machine(l.c.ID).commands()); n > 0 {
					t.Fatalf("%d commands are applied that nobody has said to be committed", n)
				}
				if !has(r, "x") && kept < 1 {
					t.Error("the log has lost what was acknowledged")
				}
				w.propose(w.leader(), "z")
				w.same("x", long, "z")
			})
		})
	}
}

// If this fails, one that led tells the next leader that it has an entry which its
// disk does not have. It is told of nothing new, so there is nothing to write.
func TestFormerLeaderSyncsBeforeItAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		platters := w.onPlatters(true)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		p := platters[l.c.ID]
		p.stops.Store(true)
		result := send(l, "y")
		next := w.replicas[w.others(l)[0]]
		w.until(time.Second, "entry on "+next.c.ID, func() bool { return has(next, "y") })
		var x, y raft.Log
		last := next.raft.LastIndex()
		if err := errors.Join(next.log.GetLog(last-1, &x), next.log.GetLog(last, &y)); err != nil {
			t.Fatal(err)
		}
		q := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(next.c.ID), Addr: []byte(next.c.ID)},
			Term: l.Term() + 1, PrevLogEntry: x.Index, PrevLogTerm: x.Term, Entries: []*raft.Log{&y}}
		answer := make(chan error, 1)
		go func() {
			a := new(raft.AppendEntriesResponse)
			err := next.trans.Endpoint.AppendEntries(raft.ServerID(l.c.ID), raft.ServerAddress(l.c.ID), q, a)
			if !a.Success {
				err = errors.Join(err, errors.New("refused"))
			}
			answer <- err
		}()
		pass(time.Second)
		if len(answer) > 0 {
			t.Error("it has answered")
		}
		p.turn()
		if err := <-answer; err != nil {
			t.Error(err)
		}
		if err := <-result; !errors.Is(err, ErrInDoubt) {
			t.Errorf("proposal: %v", err)
		}
		w.same("x", "y")
	})
}

// If this fails, a commit counts a disk that does not have the entry yet, or one
// that is about to leave.
func TestSyncedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		var overlapped atomic.Bool
		w.opened = func(r *Replica) {
			overlap := r.log.Overlap
			r.log.Overlap = func(logs []*raft.Log) bool {
				ok := overlap(logs)
				overlapped.CompareAndSwap(false, ok)
				return ok
			}
		}
		l := w.form("a")
		w.propose(l, "x")
		command, change := &raft.Log{Type: raft.LogCommand}, &raft.Log{Type: raft.LogConfiguration}
		if l.mayOverlap([]*raft.Log{command}) || overlapped.Load() {
			t.Error("the only voter has not synced at once")
		}
		w.start("b")
		if err := l.AddNonvoter(context.Background(), "b"); err != nil {
			t.Fatal(err)
		}
		if l.mayOverlap([]*raft.Log{command}) {
			t.Error("a server without a vote is counted")
		}
		w.until(10*time.Second, "caught up", func() bool { lag, known := l.Lag("b"); return known && lag == 0 })
		if err := l.AddVoter(context.Background(), "b"); err != nil {
			t.Fatal(err)
		}
		if overlapped.Load() {
			t.Error("a configuration was not synced at once")
		}
		if !l.mayOverlap([]*raft.Log{command, command}) || l.mayOverlap([]*raft.Log{command, change}) {
			t.Error("with two voters commands may wait, and nothing else")
		}
		w.propose(l, "y")
		if !overlapped.Load() {
			t.Error("a command was synced before it was sent")
		}
		if w.replicas["b"].mayOverlap([]*raft.Log{command}) {
			t.Error("a follower has not synced at once")
		}
	})
}

// framesEnd returns where the frames of a segment end. They are padded to 8 bytes.
func framesEnd(b []byte) int { return (len(bytes.TrimRight(b, "\x00")) + 7) / 8 * 8 }
