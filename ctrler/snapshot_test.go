package ctrler

import (
	"bytes"
	"testing"

	"shardkv/internal/base/export"
)

// snapshotBuffer is an export.Writer in memory.
type snapshotBuffer struct{ bytes.Buffer }

func (*snapshotBuffer) Begin(export.Header) error { return nil }

// TestSnapshot: what one replica exports another one installs, and has its state.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	w := cluster(t, 3)
	w.form(true, 1, 2)
	w.await("config 1", func() bool { return w.leader().r.NewestKnown() == 1 })
	w.settled()
	from, to := w.leader().r, newWorld(t, 1).hosts[0].start().r
	var stream snapshotBuffer
	meta, err := applier{from}.Export(&stream)
	must(t, err)
	changed := to.Changed()
	must(t, applier{to}.Install(&stream))
	select {
	case <-changed:
	default:
		t.Error("nobody was told")
	}
	if got := (applier{to}).Meta(); got.Index != meta.Index || to.NewestKnown() != 1 || len(to.Registry()) != 2 {
		t.Errorf("installed: %+v, newest %d", got, to.NewestKnown())
	}
	if _, err := to.Query(0); err != nil {
		t.Error(err)
	}
}
