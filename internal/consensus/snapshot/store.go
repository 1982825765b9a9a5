package snapshot

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/export"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/consensus/raftlog"
)

const (
	stateID    = "state"    // the machine itself
	receivedID = "received" // the one that is being received
)

var errOlder = errors.New("older than what is here")

// Meta is the point of the log that a state stands for. It converts to consensus.Meta.
type Meta struct {
	Index, Term     uint64
	Membership      []byte
	MembershipIndex uint64
}

// Machine is a consensus.Machine together with what its replica knows about it.
type Machine interface {
	Meta() Meta
	Checkpoint() (Meta, error)
	Export(export.Writer) error
	Install(io.Reader) error

	Applied() Meta // the published Meta, which any goroutine may read
	Publish(Meta)  // publishes the Meta after an installation
}

// Config describes a Store.
type Config struct {
	Dir           string // the replica's directory
	Machine       Machine
	Log           *raftlog.Log
	TrailingBytes int64                                           // of log that normally stay behind a checkpoint
	Slowest       func() uint64                                   // match index of the slowest live follower, or math.MaxUint64
	Space         func(dir string) (free, total int64, err error) // default: durable.Space
	Logger        *slog.Logger

	// Optional metrics.
	Checkpointed func(took time.Duration, meta Meta)
	Installed    func(took time.Duration, bytes int64)
}

// Store implements raft.SnapshotStore.
type Store struct {
	c         Config
	transfers transfers
	shortage  atomic.Pointer[shortage] // nil if the last snapshot fitted
	overruns  atomic.Int32             // copies that ran out of space since one was installed

	mu    sync.Mutex // guards floor and its file
	floor record

	install  sync.RWMutex             // keeps Checkpoint and the start of an Export out while the state is replaced
	incoming atomic.Pointer[incoming] // nil unless one is being received
}

// Open reads the floor and finishes an installation that a crash interrupted.
func Open(c Config) (_ *Store, err error) {
	if c.Space == nil {
		c.Space = durable.Space
	}
	s := &Store{c: c}
	if s.floor, err = readRecord(s.path(floorFile)); err != nil {
		return nil, err
	}
	return s, s.resume()
}

func (s *Store) path(name string) string { return filepath.Join(s.c.Dir, name) }

// raiseFloor moves the floor up, durably; errOlder if it stands higher.
func (s *Store) raiseFloor(rec record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rec.index < s.floor.index {
		return fmt.Errorf("snapshot at %d: %w, %d", rec.index, errOlder, s.floor.index)
	}
	if rec.index == s.floor.index {
		return nil
	}
	failpoint.Hit("consensus.floor.before")
	if err := writeRecord(s.path(floorFile), rec); err != nil {
		return err
	}
	failpoint.Hit("consensus.floor.after")
	s.floor = rec
	return nil
}

// Floor returns the entry up to which the log may have been compacted.
func (s *Store) Floor() Meta {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Meta{Index: s.floor.index, Term: s.floor.term}
}

func snapshotMeta(id string, m Meta) (*raft.SnapshotMeta, error) {
	c, err := DecodeMembership(m.Membership)
	if err != nil {
		return nil, err
	}
	return &raft.SnapshotMeta{Version: 1, ID: id, Index: m.Index, Term: m.Term,
		Configuration: c, ConfigurationIndex: m.MembershipIndex}, nil
}

// List implements raft.SnapshotStore.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	m := s.c.Machine.Applied()
	if m.Index == 0 {
		return nil, nil
	}
	meta, err := snapshotMeta(stateID, m)
	if err != nil {
		return nil, err
	}
	return []*raft.SnapshotMeta{meta}, nil
}

// Open implements raft.SnapshotStore.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == stateID {
		meta, err := snapshotMeta(stateID, s.c.Machine.Applied())
		if err != nil {
			return nil, nil, err
		}
		return meta, &Export{from: s, meta: meta}, nil
	}
	in := s.incoming.Load()
	if in == nil {
		return nil, nil, errNotReceived
	}
	return &in.meta, io.NopCloser(in), nil
}

// checkpoint makes the machine durable so that the log may be cut at index.
func (s *Store) checkpoint(index, term uint64) error {
	s.install.RLock()
	defer s.install.RUnlock()
	start := time.Now()
	failpoint.Hit("consensus.checkpoint.before")
	m, err := s.c.Machine.Checkpoint()
	if err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}
	if m.Index < index {
		return fmt.Errorf("checkpoint reached %d only, %d was applied", m.Index, index)
	}
	if err := s.raiseFloor(record{index: index, term: term}); err != nil {
		return err
	}
	if s.c.Checkpointed != nil {
		s.c.Checkpointed(time.Since(start), m)
	}
	return nil
}
