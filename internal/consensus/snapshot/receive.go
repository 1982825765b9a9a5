package snapshot

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/diskspace"
)

// spaceCheckBytes is how much of a snapshot is read between two looks at the free space.
const spaceCheckBytes = 1 << 20

// Optional is the SnapshotVersion of a request whose receiver can catch up from the log too.
// If such a snapshot does not fit, that is no Shortfall.
const Optional raft.SnapshotVersion = 255

var errBusy = errors.New("another snapshot is being received")

// incoming is a snapshot on its way from a connection into the machine.
type incoming struct {
	to    *Store
	from  io.Reader
	meta  raft.SnapshotMeta
	began time.Time
	size  int64 // as announced
	free  int64 // on the disk when it began

	optional      bool
	read, checked int64
}

// Receive admits a snapshot that will take about q.Size on disk. The library would copy all of it
// to a sink before it calls Restore. So the caller gives the library q without data, Restore reads
// the data from here, and the caller calls done once the library has answered.
func (s *Store) Receive(q *raft.InstallSnapshotRequest, data io.Reader) (done func(), err error) {
	in := &incoming{to: s, from: data, began: time.Now(), size: q.Size, optional: q.SnapshotVersion == Optional}
	if in.optional {
		q.SnapshotVersion = raft.SnapshotVersionMax
	}
	in.meta = raft.SnapshotMeta{Version: 1, ID: receivedID, Index: q.LastLogIndex, Term: q.LastLogTerm}
	if !s.incoming.CompareAndSwap(nil, in) {
		return nil, errBusy
	}
	done = func() { s.incoming.Store(nil) }
	in.free, err = s.admit(in)
	if err != nil {
		done()
		return nil, err
	}
	return done, nil
}

// Read fails once the disk is down to its reserve: the size was an estimate, and others write too.
func (in *incoming) Read(p []byte) (int, error) {
	if in.read-in.checked >= spaceCheckBytes {
		if !in.to.hasFree(diskspace.Reserve) {
			return 0, in.to.ranOut(in)
		}
		in.checked = in.read
	}
	n, err := in.from.Read(p)
	in.read += int64(n)
	return n, err
}
