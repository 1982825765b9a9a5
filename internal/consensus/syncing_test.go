package consensus

import (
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
}

func (p *platter) sync(f *segmentFile) error {
	if p.stops.Load() {
		<-p.turns
	}
	if p.fails.Load() {
		return syscall.EIO
	}
	return f.flush()
}

// turn ends what stops has begun.
func (p *platter) turn() {
	p.stops.Store(false)
	close(p.turns)
}

// onPlatters returns the disks of the replicas that are started from now on. Answers
// of followers are held back only if held.
func (w *world) onPlatters(held bool) map[string]*platter {
	platters := map[string]*platter{}
	w.opened = func(r *Replica) {
		p := &platter{turns: make(chan struct{})}
		platters[r.c.ID] = p
		r.segments.syncing.sync = p.sync
		if !held {
			r.trans.syncing = new(syncing)
		}
	}
	return platters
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
	err := r.journal.GetLog(r.raft.LastIndex(), &l)
	return err == nil && strings.HasSuffix(string(l.Data), cmd)
}

// If this fails, a write takes two syncs one after the other; or it is answered,
// or applied, when only one disk has it. Without the hold that is so.
func TestSyncWhileReplicating(t *testing.T) {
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
	for _, kept := range []float64{0, 0.1, 0.5, 0.9, 1} {
		t.Run(fmt.Sprint("kept ", kept), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				platters := w.onPlatters(true)
				l := w.form("a", "b", "c")
				w.propose(l, "x")
				platters[l.c.ID].stops.Store(true)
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
						last, end, _ := tailDamage(b)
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
		if err := errors.Join(next.journal.GetLog(last-1, &x), next.journal.GetLog(last, &y)); err != nil {
			t.Fatal(err)
		}
		q := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(next.c.ID), Addr: []byte(next.c.ID)},
			Term: l.Term() + 1, PrevLogEntry: x.Index, PrevLogTerm: x.Term, Entries: []*raft.Log{&y}}
		answer := make(chan error, 1)
		go func() {
			a := new(raft.AppendEntriesResponse)
			err := next.trans.network.AppendEntries(raft.ServerID(l.c.ID), raft.ServerAddress(l.c.ID), q, a)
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
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a")
		w.propose(l, "x")
		command, change := &raft.Log{Type: raft.LogCommand}, &raft.Log{Type: raft.LogConfiguration}
		if l.ahead([]*raft.Log{command}) || l.segments.syncing.newest.Load() != nil {
			t.Error("the only voter has not synced at once")
		}
		w.start("b")
		if err := l.AddNonvoter(context.Background(), "b"); err != nil {
			t.Fatal(err)
		}
		if l.ahead([]*raft.Log{command}) {
			t.Error("a server without a vote is counted")
		}
		w.until(10*time.Second, "caught up", func() bool { lag, known := l.Lag("b"); return known && lag == 0 })
		if err := l.AddVoter(context.Background(), "b"); err != nil {
			t.Fatal(err)
		}
		if l.segments.syncing.newest.Load() != nil {
			t.Error("a configuration was not synced at once")
		}
		if !l.ahead([]*raft.Log{command, command}) || l.ahead([]*raft.Log{command, change}) {
			t.Error("with two voters commands may wait, and nothing else")
		}
		w.propose(l, "y")
		if l.segments.syncing.newest.Load() == nil {
			t.Error("a command was synced before it was sent")
		}
		if w.replicas["b"].ahead([]*raft.Log{command}) {
			t.Error("a follower has not synced at once")
		}
	})
}

// If this fails, a crash leaves a segment that is said to be full and is not whole,
// or a term that is newer than a log which has lost its end.
func TestMetaWaitsForSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, files, meta := openParts(t, t.TempDir())
		p := &platter{turns: make(chan struct{})}
		files.syncing.sync = p.sync
		p.stops.Store(true)
		full := &raft.Log{Index: 1, Term: 1, Data: make([]byte, sealSegment)}
		synced := make(chan error, 1)
		left, err := files.syncing.behind(1, func(err error) { synced <- err }, func() error { return w.StoreLog(full) })
		if !left || err != nil {
			t.Fatal(left, err)
		}
		voted := make(chan error, 1)
		go func() { voted <- w.SetUint64(termKey, 7) }()
		synctest.Wait()
		if m := meta.now.Load(); len(m.Log.Segments) != 1 || len(voted) > 0 || len(m.Stable) > 0 {
			t.Errorf("written before the append was synced: %+v", m)
		}
		p.turn()
		if err := errors.Join(<-synced, <-voted, w.StoreLog(&raft.Log{Index: 2, Term: 1})); err != nil {
			t.Fatal(err)
		}
		if m := meta.now.Load(); len(m.Log.Segments) != 2 || m.Log.Segments[0].SealTime.IsZero() {
			t.Errorf("the next segment was not begun: %+v", m)
		}
	})
}
