package snapshot

import (
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/durable"
)

// Export is a snapshot for a follower. The library opens one before it knows whether the
// follower is reachable, so it stays empty until the transport calls Prepare.
type Export struct {
	*os.File // nil until then; its name is removed at once
	from     *Store
	meta     *raft.SnapshotMeta // the library looks at it again when the follower has the snapshot
	check    func() error       // ends the writing

	index uint64       // the log is kept from here on
	size  atomic.Int64 // written so far
	began time.Time
}

// Prepare writes the machine's current state to a file and describes it in q. It stops when
// check fails.
func (e *Export) Prepare(q *raft.InstallSnapshotRequest, check func() error) error {
	f, err := os.CreateTemp(e.from.c.Dir, "export-*")
	if err != nil {
		return err
	}
	if err := os.Remove(f.Name()); err != nil {
		return errors.Join(err, f.Close())
	}
	e.File, e.check = f, check
	e.from.transfers.start(e)
	if err := e.fill(); err != nil {
		return err
	}
	q.Size, q.LastLogIndex, q.LastLogTerm = e.meta.Size, e.meta.Index, e.meta.Term
	q.Configuration, q.ConfigurationIndex = raft.EncodeConfiguration(e.meta.Configuration), e.meta.ConfigurationIndex
	return nil
}

// Rewind makes q and the snapshot's meta name an earlier entry, if the log still has it.
func (e *Export) Rewind(q *raft.InstallSnapshotRequest, index uint64) bool {
	var l raft.Log
	if index >= q.LastLogIndex || e.from.c.Log.GetLog(index, &l) != nil {
		return false
	}
	q.LastLogIndex, q.LastLogTerm, e.meta.Index = l.Index, l.Term, l.Index
	return true
}

func (e *Export) fill() error {
	e.from.install.RLock()
	defer e.from.install.RUnlock()
	// Nobody needs this file after a crash. But what the kernel is left to write it writes all
	// at once, and the logs beside it stand still for seconds.
	w := durable.NewWriter(e.File, e.afterStep)
	m, err := e.from.c.Machine.Export(w)
	if err != nil {
		return err
	}
	if err := w.Sync(); err != nil {
		return err
	}
	meta, err := snapshotMeta(stateID, m)
	if err != nil {
		return err
	}
	meta.Size = e.size.Load()
	*e.meta = *meta
	_, err = e.Seek(0, io.SeekStart)
	return err
}

// afterStep records the size, throttles, and checks that the export may continue.
func (e *Export) afterStep(worked time.Duration) error {
	size, err := e.Seek(0, io.SeekCurrent)
	e.size.Store(size)
	e.throttle(worked)
	return errors.Join(err, e.check(), e.from.Room(durable.Step))
}

// throttle leaves the disk to clients for as long as the export used it, unless it is late.
func (e *Export) throttle(worked time.Duration) {
	if !e.Late() {
		time.Sleep(worked)
	}
}

// Close implements io.Closer.
func (e *Export) Close() error {
	if e.File == nil {
		return nil
	}
	defer e.from.transfers.end(e)
	return durable.Free(e.File, e.throttle)
}
