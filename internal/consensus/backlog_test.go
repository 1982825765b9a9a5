package consensus

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/fairshare"
	"shardkv/internal/consensus/raftnet"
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
	t.Parallel()
	testBacklog(t, fairshare.Pools{}, maxBacklog)
}

func TestBacklogKeepsToItsShare(t *testing.T) {
	t.Parallel()
	const share = 8 << 20
	testBacklog(t, fairshare.New(fairshare.Sizes{Backlogs: share}), share)
}

func testBacklog(t *testing.T, shared fairshare.Pools, limit int64) {
	synctest.Test(t, func(t *testing.T) {
		w, gate := newWorld(t), make(chan struct{})
		release := sync.OnceFunc(func() { close(gate) })
		defer release()
		w.tune = func(c *Config) { c.Bounds.SnapshotBytes = 1 << 40 }
		l := w.form("a", "b", "c")
		id, term := w.others(l)[0], l.Term()
		w.stop(id)
		w.tune = func(c *Config) {
			c.Machine = gatedMachine{c.Machine, gate}
			c.Bounds.SnapshotBytes = 1 << 40
			c.Shared = shared
		}
		slow := w.start(id)
		const entry = 1 << 20
		for range (limit + 4*raftnet.MaxAppendBytes) / entry {
			w.propose(l, strings.Repeat("x", entry))
		}
		pass(3 * l.c.Timing.RPC)
		if took := slow.log.Sizes().Total(); took < limit || took > limit+2*raftnet.MaxAppendBytes {
			t.Errorf("the follower took %d MiB", took>>20)
		}
		release()
		w.until(time.Minute, "follower that caught up", func() bool { return slow.fsm.meta().Index == l.fsm.meta().Index })
		if l.Term() != term {
			t.Errorf("term %d became %d", term, l.Term())
		}
	})
}
