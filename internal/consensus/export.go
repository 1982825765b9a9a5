package consensus

import (
	"errors"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/durable"
)

const (
	// catchUpFactor bounds the log while a follower catches up, in TrailingBytes. It may
	// grow as large as a snapshot that is sent: the longer that takes, the more comes meanwhile.
	catchUpFactor = 4
	// sendingGrace is how long its receiver has at least to catch up afterwards.
	sendingGrace = 10 * time.Second
)

// export is a snapshot for a follower. The library opens one before it looks
// whether that follower is there, so Open returns it empty; the transport has it
// written once the follower answers.
type export struct {
	*os.File // nil until then; its name is removed at once
	from     *snapshots
	meta     *raft.SnapshotMeta // the library looks at it again when the follower has the snapshot
	check    func() error       // ends the writing

	index uint64       // the log is kept from here on
	size  atomic.Int64 // written so far
	began time.Time
}

// write has the machine write its state as of now, and q tell of it.
func (e *export) write(q *raft.InstallSnapshotRequest, check func() error) error {
	f, err := os.CreateTemp(e.from.dir, "export-*")
	if err != nil {
		return err
	}
	if err := os.Remove(f.Name()); err != nil {
		return errors.Join(err, f.Close())
	}
	e.File, e.check = f, check
	e.from.sending.start(e)
	if err := e.fill(); err != nil {
		return err
	}
	q.Size, q.LastLogIndex, q.LastLogTerm = e.meta.Size, e.meta.Index, e.meta.Term
	q.Configuration, q.ConfigurationIndex = raft.EncodeConfiguration(e.meta.Configuration), e.meta.ConfigurationIndex
	return nil
}

func (e *export) fill() error {
	e.from.install.RLock()
	defer e.from.install.RUnlock()
	// Nobody needs this file after a crash. But what the kernel is left to write it writes all
	// at once, and the logs beside it stand still for seconds.
	w := durable.NewWriter(e.File, e.stepped)
	m, err := e.from.machine.Export(w)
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

// stepped notes how much is written, rests, and says whether more may be.
func (e *export) stepped(worked time.Duration) error {
	size, err := e.Seek(0, io.SeekCurrent)
	e.size.Store(size)
	e.rest(worked)
	return errors.Join(err, e.check(), e.from.room(durable.Step))
}

// rest leaves the disk to clients for as long as the export had it, unless its receiver cannot wait.
func (e *export) rest(worked time.Duration) {
	if !e.late() {
		time.Sleep(worked)
	}
}

// Close implements io.Closer.
func (e *export) Close() error {
	if e.File == nil {
		return nil
	}
	defer e.from.sending.end(e)
	return durable.Free(e.File, e.rest)
}

// sending knows the snapshots that are on their way or arrived a moment ago.
type sending struct {
	mu    sync.Mutex
	files map[*export]time.Time // until when; zero: still being sent
}

func (s *sending) start(e *export) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = map[*export]time.Time{}
	}
	e.index, e.began = e.from.fsm.meta().Index, time.Now()
	s.files[e] = time.Time{}
}

// end leaves the receiver as much time as the snapshot took, in which its log has
// fallen behind.
func (s *sending) end(e *export) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[e] = time.Now().Add(max(sendingGrace, time.Since(e.began)))
}

// oldest returns the lowest index being sent, math.MaxUint64 if none is, and the largest size.
func (s *sending) oldest(now time.Time) (index uint64, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	index = math.MaxUint64
	for e, until := range s.files {
		if !until.IsZero() && now.After(until) {
			delete(s.files, e)
			continue
		}
		index, size = min(index, e.index), max(size, e.size.Load())
	}
	return index, size
}

// cut returns up to where the log, which ends at last, may be cut, at most to hi.
// What a slow follower needs next stays, within a bound and if there is room: else a pause
// of seconds would cost it a whole snapshot. So does what the receiver of one will need:
// else it would need another one at once, and under load never catch up.
func (s *snapshots) cut(hi, last uint64) uint64 {
	index, size := s.sending.oldest(time.Now())
	if index = min(index, s.slowest()); index > hi || s.room(0) != nil {
		return hi
	}
	most := s.journal.weights.trailing(last, s.kept(size))
	return min(hi, max(max(index, 1)-1, last-min(last, most)))
}

// kept is how many bytes of log stay at most for a follower that is sent a snapshot of a
// size, or none.
func (s *snapshots) kept(size int64) int64 { return max(catchUpFactor*s.trailingBytes, size) }

// late says whether a quarter of what the log keeps has been written since the snapshot
// began. Sent no faster than before, it could be too old once it is installed: then its
// receiver would need another one, and so on for as long as there are so many writes.
func (e *export) late() bool {
	last, err := e.from.journal.LastIndex()
	since := last - min(last, e.index)
	return err == nil && e.from.journal.weights.trailing(since, e.from.kept(e.size.Load())/4) < since
}
