package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/fairshare"
)

// If this fails, checkpoints under a moderate load take three times as long as they need, or a heavy
// one makes three times as many tables.
func TestCalmCheckpointIsSmaller(t *testing.T) {
	const bound, step = 100_000, 1000
	for _, c := range []struct {
		pause       time.Duration // before each step
		least, most int           // bytes until a checkpoint is due
	}{
		{0, bound * 3 / 4, bound},
		{calmSnapshot / 10, bound / 4, bound/3 + step},
	} {
		synctest.Test(t, func(t *testing.T) {
			conf := Config{Machine: writer{openMachine(&disk{}), writtenPart * step}, Bounds: Bounds{SnapshotEntries: 1 << 30, SnapshotBytes: bound}}
			a := newApplier(conf, func(err error) { t.Error(err) }, func() bool { return false })
			for range 10 {
				bytes := 0
				for ; len(a.full) == 0; bytes += step {
					passUntil(t.Context(), c.pause)
					a.Apply(&raft.Log{Index: a.meta().Index + 1, Term: 1, Data: seal(Command, []byte("x"))})
				}
				if bytes < c.least || bytes > c.most {
					t.Errorf("with pauses of %v: due after %d bytes, want %d to %d", c.pause, bytes, c.least, c.most)
				}
				if _, err := a.Snapshot(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// If this fails, a replica with little memory stops applying at each flush.
func TestCheckpointComesBeforeTheMemtableIsFull(t *testing.T) {
	const pool, step = 16 << 20, 10_000
	shared := fairshare.New(fairshare.Sizes{Memtables: pool})
	conf := Config{Machine: writer{openMachine(&disk{}), step}, Shared: shared, Bounds: Bounds{SnapshotEntries: 1 << 30, SnapshotBytes: 1 << 30}}
	a := newApplier(conf, func(err error) { t.Error(err) }, func() bool { return false })
	for replicas := 1; replicas <= 8; replicas++ {
		shared.Join()
		full, bytes := pool/replicas/2, 0
		for ; len(a.full) == 0 && bytes < full; bytes += step {
			a.Apply(&raft.Log{Index: a.meta().Index + 1, Term: 1, Data: seal(Command, []byte("x"))})
		}
		if bytes < full/3 || bytes > full*3/4 || !a.enough() {
			t.Errorf("due after %d bytes, with a memtable of %d", bytes, full)
		}
		if _, err := a.Snapshot(); err != nil {
			t.Fatal(err)
		}
	}
}
