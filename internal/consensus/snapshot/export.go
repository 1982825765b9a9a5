package snapshot

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/export"
)

// A receiver gives up on a silent sender, but a machine may yield nothing for long while it skips
// deleted rows. So holdBack bytes are kept in hand, and one is sent after each keepAlive of silence.
// This also keeps the end of the stream from the receiver until the export has succeeded.
const (
	holdBack  = 16 << 10
	keepAlive = 250 * time.Millisecond
)

// Export is a snapshot for a follower, read from the machine while it is sent. The library opens
// one before it knows whether the follower is reachable, so it stays empty until Prepare.
type Export struct {
	from *Store
	meta *raft.SnapshotMeta // the library looks at it again when the follower has the snapshot

	pipe   *pipe // nil until Prepare
	unsent bytes.Buffer
	end    error // why no more will come; io.EOF after the whole state
	read   int64

	free    int64 // on the disk when it began
	checked int64 // read, when the space was last checked

	index uint64       // the log is kept from here on
	size  atomic.Int64 // the larger of what was announced and what was read
	began time.Time
}

// Export returns a snapshot that the library has not asked for.
func (s *Store) Export() *Export { return &Export{from: s, meta: new(raft.SnapshotMeta)} }

// Prepare pins the machine's current state and describes it in q. q.Size is the state's size on disk.
func (e *Export) Prepare(q *raft.InstallSnapshotRequest) error {
	e.from.install.RLock()
	defer e.from.install.RUnlock()
	free, _, err := e.from.c.Space(e.from.c.Dir)
	if err != nil {
		return err
	}
	e.free = free
	e.from.transfers.start(e)
	e.pipe = &pipe{size: &e.size, chunks: make(chan []byte), closed: make(chan struct{})}
	go e.pipe.run(e.from.c.Machine)
	e.fill(nil)
	if e.end != nil && e.end != io.EOF {
		return e.end
	}
	meta, err := snapshotMeta(stateID, e.pipe.meta)
	if err != nil {
		return err
	}
	meta.Size = e.size.Load()
	*e.meta = *meta
	q.Size, q.LastLogIndex, q.LastLogTerm = meta.Size, meta.Index, meta.Term
	q.Configuration, q.ConfigurationIndex = raft.EncodeConfiguration(meta.Configuration), meta.ConfigurationIndex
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

// fill waits for more than holdBack bytes, the end, or the timeout.
func (e *Export) fill(timeout <-chan time.Time) {
	for e.end == nil && e.unsent.Len() <= holdBack {
		select {
		case chunk, ok := <-e.pipe.chunks:
			e.unsent.Write(chunk)
			if !ok {
				e.end = cmp.Or(e.pipe.err, io.EOF)
			}
		case <-timeout:
			return
		}
	}
}

// Read implements io.Reader.
func (e *Export) Read(p []byte) (int, error) {
	if err := e.checkSpace(); err != nil {
		return 0, err
	}
	e.fill(time.After(keepAlive))
	switch {
	case e.end == io.EOF:
	case e.end != nil:
		return 0, e.end
	case e.unsent.Len() == 1:
		return 0, os.ErrDeadlineExceeded // the machine has been silent for over an hour
	default:
		p = p[:min(len(p), max(1, e.unsent.Len()-holdBack))]
	}
	n, err := e.unsent.Read(p)
	e.read += int64(n)
	e.size.Store(max(e.meta.Size, e.read))
	return n, err
}

// Close returns once the machine has let go of its state.
func (e *Export) Close() error {
	if e.pipe == nil {
		return nil
	}
	close(e.pipe.closed)
	for range e.pipe.chunks {
	}
	e.from.transfers.end(e)
	return nil
}

// pipe is the export.Writer that carries a machine's writes to an Export, one at a time.
type pipe struct {
	size   *atomic.Int64
	chunks chan []byte
	closed chan struct{} // the Export reads no more

	meta Meta  // set before the first chunk
	err  error // set before chunks is closed
}

func (p *pipe) run(m Machine) {
	defer close(p.chunks)
	p.err = m.Export(p)
}

func (p *pipe) Begin(h export.Header) error {
	p.meta = Meta{h.Index, h.Term, h.Membership, h.MembershipIndex}
	p.size.Store(h.DiskBytes)
	return nil
}

func (p *pipe) Write(b []byte) (int, error) {
	select {
	case p.chunks <- bytes.Clone(b):
		return len(b), nil
	case <-p.closed:
		return 0, io.ErrClosedPipe
	}
}
