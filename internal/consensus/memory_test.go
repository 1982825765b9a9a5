package consensus

import (
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// gatedMachine applies no command until its gate is closed.
type gatedMachine struct {
	Machine
	gate <-chan struct{}
}

func (m gatedMachine) Apply(entries []Entry) []any {
	if entries[len(entries)-1].Kind == Command {
		<-m.gate
	}
	return m.Machine.Apply(entries)
}

// If this fails, a follower whose store is slow takes hundreds of MiB of entries into
// memory, or disturbs its group, or does not catch up afterwards.
func TestBacklogIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, gate := newWorld(t), make(chan struct{})
		release := sync.OnceFunc(func() { close(gate) })
		defer release()
		w.tune = func(c *Config) { c.Bounds.SnapshotBytes = 1 << 40 }
		l := w.form("a", "b", "c")
		id, term := w.others(l)[0], l.Term()
		w.stop(id)
		w.tune = func(c *Config) { c.Machine, c.Bounds.SnapshotBytes = gatedMachine{c.Machine, gate}, 1<<40 }
		slow := w.start(id)
		const entry = 1 << 20
		for range maxBacklog / entry * 3 / 2 {
			w.propose(l, strings.Repeat("x", entry))
		}
		pass(3 * l.c.Timing.RPC)
		if took := slow.journal.weights.bytes(); took < maxBacklog || took > maxBacklog+2*maxAppendBytes {
			t.Errorf("the follower took %d MiB", took>>20)
		}
		release()
		w.until(time.Minute, "follower that caught up", func() bool { return slow.fsm.meta().Index == l.fsm.meta().Index })
		if l.Term() != term {
			t.Errorf("term %d became %d", term, l.Term())
		}
	})
}

// If this fails, a log of large entries takes as much memory as disk.
func TestFullSegmentsHoldNoMemory(t *testing.T) {
	dir := t.TempDir()
	meta, err := checkLog(dir)
	if err != nil {
		t.Fatal(err)
	}
	log, files, err := openLog(dir, Config{Bounds: Bounds{SegmentBytes: testSegment}, Log: slog.New(slog.DiscardHandler)}, meta)
	if err != nil {
		t.Fatal(err)
	}
	defer files.close()
	defer log.Close()
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const segments = 24
	before := heap()
	for i := uint64(1); i <= segments; i++ {
		store(t, log, i, i, testSegment)
	}
	if grown := heap() - before; grown > segments*testSegment/2 {
		t.Errorf("%d segments hold %d MiB", segments, grown>>20)
	}
}

// If this fails, a follower whose store waits for some seconds needs a whole snapshot; or the
// log waits for it without a bound.
func TestLogWaitsForSlowFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		slow := raft.ServerID(w.others(l)[0])
		w.stop(string(slow))
		has := l.fsm.meta().Index
		for range 4 * minTrailing {
			w.propose(l, strings.Repeat(".", 2<<10))
		}
		last := l.fsm.meta().Index
		hi := last - minTrailing
		cut := func(ago time.Duration) uint64 {
			l.trans.note(slow, l.Term(), progress{match: has, sent: time.Now().Add(-ago)})
			return l.snaps.cut(hi, last)
		}
		synctest.Wait()
		if got := cut(slowPatience); got != hi {
			t.Errorf("for one that stands still the log is cut at %d, want %d", got, hi)
		}
		if got := cut(slowPatience / 2); got != has-1 {
			t.Errorf("for a slow one the log is cut at %d, want %d", got, has-1)
		}
		l.trans.unheard(slow, l.Term())
		if got := l.snaps.cut(hi, last); got != hi {
			t.Errorf("for one that is away the log is cut at %d, want %d", got, hi)
		}
		l.snaps.trailingBytes = 1
		if got := cut(0); got != hi {
			t.Errorf("for one that lacks too much the log is cut at %d, want %d", got, hi)
		}
	})
}
