package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/raftlog"
)

// lag forms a group, leaves c behind by more than the log keeps, and returns
// the leader and all commands.
func lag(w *world) (*Replica, []string) {
	l := w.form("a", "b", "c")
	if l.c.ID == "c" {
		if err := l.Transfer(context.Background()); err != nil {
			w.t.Fatal(err)
		}
		l = w.leader("c")
	}
	w.propose(l, "first")
	w.same("first")
	w.stop("c")
	pass(2 * l.c.Timing.Election) // the log waits for who answers
	all := []string{"first"}
	for i := range 2*raftlog.MinTrailing + 20 {
		// Long enough to fill files of the log: raft-wal goes on serving what
		// was cut as long as it stands in a file still in use.
		all = append(all, fmt.Sprint("v", i, strings.Repeat(".", 2<<10)))
		w.propose(l, all[len(all)-1])
	}
	w.tune = func(c *Config) { c.Bounds.TrailingEntries = raftlog.MinTrailing; c.Bounds.SegmentBytes = 64 << 10 }
	l.c.Bounds.TrailingEntries = raftlog.MinTrailing
	if err := l.checkpoint(); err != nil {
		w.t.Fatal(err)
	}
	if first := l.Status().FirstLog; first < 10 {
		w.t.Fatalf("the log still begins at %d", first)
	}
	return l, all
}

// If this fails, a follower that was away for long never comes back, or keeps
// rows that its group has deleted.
func TestSnapshotToLaggingFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l, all := lag(w)
		c := w.start("c")
		w.same(all...)
		if n := w.machine("c").installs; n != 1 {
			t.Fatalf("%d installations, want 1", n)
		}
		w.propose(l, "after")
		w.same(append(all, "after")...)
		w.until(time.Second, "c caught up", func() bool {
			lag, known := l.Lag("c")
			return known && lag == 0
		})
		if files, _ := filepath.Glob(filepath.Join(c.c.Dir, "*received*")); len(files) != 0 {
			t.Fatalf("left behind: %v", files)
		}
		w.stop("c")
		w.start("c")
		w.same(append(all, "after")...)
	})
}

// If this fails, a replica that dies right after its machine took a snapshot has to be rebuilt.
func TestInterruptedInstallationIsFinished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l, all := lag(w)
		tune := w.tune
		var refusing *machine
		w.tune = func(c *Config) {
			tune(c)
			refusing = c.Machine.(*machine)
			refusing.failed = errors.New("killed before the floor was raised")
		}
		c := w.start("c")
		note := filepath.Join(c.c.Dir, receivedMeta)
		w.until(10*time.Second, "snapshot received", func() bool { _, err := os.Stat(note); return err == nil })
		pass(time.Second)
		if got := refusing.commands(); len(got) > 1 {
			t.Fatalf("state before the installation: %v", got)
		}
		w.stop("c")
		w.tune = tune
		for _, id := range w.others(l) {
			w.cut("c", id)
		}
		w.cut("c", l.c.ID)
		w.start("c") // alone: what it knows, it has from its own disk
		if got := w.machine("c").commands(); fmt.Sprint(got) != fmt.Sprint(all) {
			t.Fatalf("after the restart: %v", got)
		}
		if _, err := os.Stat(note); !os.IsNotExist(err) {
			t.Fatalf("the note stays: %v", err)
		}
		w.heal()
		w.propose(w.leader(), "after")
		w.same(append(all, "after")...)
	})
}

// If this fails, a follower that cannot remove what a snapshot replaced, for want of
// space say, is sent a whole one again for each write.
func TestLogThatASnapshotCannotReplace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l, all := lag(w)
		f := &faulty{}
		f.keepTail.Store(1 << 20)
		tune := w.tune
		w.tune = func(c *Config) {
			tune(c)
			c.hooks.store = func(s raft.LogStore) raft.LogStore { f.LogStore = s; return f }
		}
		c := w.start("c")
		w.until(10*time.Second, "snapshot", func() bool { return len(w.machine("c").commands()) == len(all) })
		w.propose(l, "after")
		select {
		case err := <-c.Failed():
			if !errors.Is(err, ErrStalled) {
				t.Error(err)
			}
		case <-time.After(10 * time.Second):
			t.Error("it goes on")
		}
		w.stop("c")
		w.tune = tune
		w.start("c")
		w.same(append(all, "after")...)
	})
}

// If this fails, a machine that skips deleted rows for seconds can never be copied, or part of a
// snapshot is installed, or one whose export failed at the very end.
func TestSnapshotFromUnsteadyMachine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l, all := lag(w)
		m := w.machine(l.c.ID)
		m.send = func(to io.Writer, state []byte) error {
			attempt := m.exports.Load()
			to.Write(state[:len(state)/2])
			if attempt == 1 {
				return errors.New("failed halfway")
			}
			pass(3 * l.c.Timing.RPC)
			_, err := to.Write(state[len(state)/2:])
			if attempt == 2 {
				return errors.New("failed at the end")
			}
			return err
		}
		w.start("c")
		pass(20 * time.Second)
		w.same(all...)
		if exports, installs := m.exports.Load(), w.machine("c").installs; exports != 3 || installs != 1 {
			t.Errorf("%d exports, %d installations", exports, installs)
		}
	})
}
