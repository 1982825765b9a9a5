package raftlog

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// If this fails, a crash leaves a segment that is said to be full and is not whole,
// or a term that is newer than a log which has lost its end.
func TestMetaWaitsForSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, files, meta := openParts(t, t.TempDir())
		release := make(chan struct{})
		files.beforeSync = func() error { <-release; return nil }
		full := &raft.Log{Index: 1, Term: 1, Data: make([]byte, sealSegment)}
		synced := make(chan error, 1)
		async, err := files.syncer.writeAsync(1, func(err error) { synced <- err }, func() error { return w.StoreLog(full) })
		if !async || err != nil {
			t.Fatal(async, err)
		}
		voted := make(chan error, 1)
		go func() { voted <- w.SetUint64(termKey, 7) }()
		synctest.Wait()
		if m := meta.now.Load(); len(m.Log.Segments) != 1 || len(voted) > 0 || len(m.Stable) > 0 {
			t.Errorf("written before the append was synced: %+v", m)
		}
		close(release)
		if err := errors.Join(<-synced, <-voted, w.StoreLog(&raft.Log{Index: 2, Term: 1})); err != nil {
			t.Fatal(err)
		}
		if m := meta.now.Load(); len(m.Log.Segments) != 2 || m.Log.Segments[0].SealTime.IsZero() {
			t.Errorf("the next segment was not begun: %+v", m)
		}
	})
}
