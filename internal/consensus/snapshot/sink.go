package snapshot

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Create implements raft.SnapshotStore. The snapshot is a received one unless Persist is called.
func (s *Store) Create(_ raft.SnapshotVersion, index, term uint64, _ raft.Configuration, _ uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{to: s, rec: record{index: index, term: term}}, nil
}

// sink takes no data; see Store.Receive.
type sink struct {
	to    *Store
	rec   record
	local bool
}

// ID implements raft.SnapshotSink.
func (k *sink) ID() string {
	if k.local {
		return stateID
	}
	return receivedID
}

// checkpoint makes this sink a local snapshot.
func (k *sink) checkpoint() error {
	k.local = true
	return k.to.checkpoint(k.rec.index, k.rec.term)
}

// accept refuses a snapshot that would take the state back. That happens if an
// InstallSnapshot arrives late; were it taken, the library would also move its
// idea of what is applied back and drop the log behind it.
func (k *sink) accept() error {
	applied, index := k.to.c.Machine.Applied().Index, k.rec.index
	if index < applied || index < k.to.Floor().Index {
		return fmt.Errorf("snapshot at %d: %w, %d is applied", index, errOlder, applied)
	}
	if index > applied {
		return nil
	}
	last, err := k.to.c.Log.LastIndex()
	if err != nil {
		return err
	}
	var l raft.Log
	if last > index && k.to.c.Log.GetLog(index, &l) == nil && l.Term == k.rec.term {
		return fmt.Errorf("snapshot at %d: %w, the log goes on to %d", index, errOlder, last)
	}
	return nil
}

// Write implements raft.SnapshotSink.
func (k *sink) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }

// Close implements raft.SnapshotSink. The library restores a received snapshot if it succeeds.
func (k *sink) Close() error {
	if k.local {
		return nil
	}
	return k.accept()
}

// Cancel implements raft.SnapshotSink.
func (k *sink) Cancel() error { return nil }

// Checkpoint implements raft.FSMSnapshot. It copies nothing: the machine only makes its state
// durable.
type Checkpoint struct{}

// Persist implements raft.FSMSnapshot.
func (Checkpoint) Persist(s raft.SnapshotSink) error {
	k, ok := s.(*sink)
	if !ok {
		return fmt.Errorf("unknown snapshot sink %T", s)
	}
	return k.checkpoint()
}

// Release implements raft.FSMSnapshot.
func (Checkpoint) Release() {}
