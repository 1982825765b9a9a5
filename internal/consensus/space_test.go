package consensus

import (
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/snapshot"
)

const plenty = 1 << 40

// withSpace sets what is free on the disks of all that are started from now on.
func (w *world) withSpace(free map[string]*atomic.Int64) {
	tune := w.tune
	w.tune = func(c *Config) {
		if tune != nil {
			tune(c)
		}
		n := free[c.ID]
		c.hooks.space = func(string) (int64, int64, error) { return n.Load(), plenty, nil }
	}
}

func received(r *Replica) []string {
	files, _ := filepath.Glob(filepath.Join(r.c.Dir, "received.*"))
	return files
}

// If this fails, a snapshot takes the space without which no store of the node
// writes any more, at its sender or at its receiver; or it is tried without a pause.
func TestSnapshotLeavesTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		free := map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}
		for _, n := range free {
			n.Store(plenty)
		}
		w.withSpace(free)
		l, all := lag(w)
		w.withSpace(free)
		m := w.machine(l.c.ID)
		free[l.c.ID].Store(snapshot.Reserve + 100<<10)
		c := w.start("c")
		pass(time.Minute)
		atSender := m.exports.Load()
		free[l.c.ID].Store(plenty)
		free["c"].Store(snapshot.Reserve + 400<<10) // enough for the file
		pass(time.Minute)
		if n := m.exports.Load() - atSender; atSender == 0 || atSender > 20 || n == 0 || n > 10 {
			t.Errorf("%d and %d exports in a minute", atSender, n)
		}
		if got, files := len(w.machine("c").commands()), received(c); got > 1 || len(files) > 0 {
			t.Errorf("%d commands and %v on a disk without room", got, files)
		}
		if !c.Status().NoRoom || l.Status().NoRoom {
			t.Error("the status does not tell which disk lacks room")
		}
		free["c"].Store(plenty)
		w.until(11*time.Second, "state on c", func() bool { return len(w.machine("c").commands()) == len(all) })
	})
}

// If this fails, a snapshot that cannot be installed stays there: it keeps a full disk
// full, and the replica from starting again. Or it goes though the machine, which has
// failed by it, may have it.
func TestSnapshotWithoutRoomIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		free := map[string]*atomic.Int64{"a": {}}
		free["a"].Store(plenty)
		w.withSpace(free)
		l := w.form("a")
		m := w.machine("a")
		m.refuse = errors.New("cannot be installed")
		receive := func() {
			t.Helper()
			k, err := l.snaps.Create(1, l.fsm.meta().Index+5, 1, raft.Configuration{}, 1, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(k, "state"); err != nil {
				t.Fatal(err)
			}
			if err := k.Close(); err != nil {
				t.Fatal(err)
			}
		}
		for _, c := range []struct {
			free   int64
			failed error
			left   int
		}{{plenty, nil, 0}, {snapshot.Reserve, nil, 0}, {plenty, errors.New("failed"), 2}} {
			free["a"].Store(plenty)
			receive()
			_, file, err := l.snaps.Open(receivedID)
			if err != nil {
				t.Fatal(err)
			}
			free["a"].Store(c.free)
			m.failed = c.failed
			if err := l.fsm.Restore(file); !errors.Is(err, m.refuse) || errors.Is(err, snapshot.ErrNoRoom) != (c.free < plenty) {
				t.Errorf("%+v: %v", c, err)
			}
			file.Close()
			if files := received(l); len(files) != c.left {
				t.Errorf("%+v: %v is left", c, files)
			}
		}
		m.failed = nil
		receive()
		w.stop("a")
		tune := w.tune
		w.tune = func(c *Config) {
			tune(c)
			c.Machine.(*machine).refuse = m.refuse
		}
		if _, err := w.tryStart("a"); !errors.Is(err, m.refuse) {
			t.Errorf("start with what cannot be installed: %v", err)
		}
		w.start("a")
	})
}
