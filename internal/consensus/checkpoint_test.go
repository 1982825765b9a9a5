package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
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
