package raftlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft-wal/types"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
)

const (
	metaFile    = "meta"
	olderMeta   = "wal-meta.db" // its place in logs of older versions
	metaVersion = 1

	reserveSuffix = ".reserve"
	reserveBytes  = 8 << 10 // more than the content takes as a rule
)

// metaStore is raft-wal's MetaStore: the segment list, the term and the vote in one checksummed
// file that is replaced atomically. raft-wal's own store is bbolt, which has no row checksums,
// silently falls back to the previous commit, and crashes on a damaged page number.
type metaStore struct {
	path string
	wait func() error // for the sync of what was appended before; nil = there is none
	mu   sync.Mutex   // of those that write
	now  atomic.Pointer[logMeta]

	terms       reservation // under mu
	beforeWrite func()      // Config.BeforeMetaWrite
}

// logMeta is the content of the file. It is never changed once published.
type logMeta struct {
	Version int
	Log     types.PersistentState
	Stable  map[string][]byte
}

// openMeta reads the file in dir; found is false if there is none yet.
func openMeta(dir string) (s *metaStore, found bool, err error) {
	s = &metaStore{path: filepath.Join(dir, metaFile)}
	m := &logMeta{Version: metaVersion}
	b, err := durable.ReadSealed(s.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		s.now.Store(m)
		return s, false, nil
	case errors.Is(err, durable.ErrDamaged):
		return nil, true, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return nil, true, err
	}
	if err := m.decode(b); err != nil {
		return nil, true, fmt.Errorf("%s: %w", s.path, err)
	}
	s.now.Store(m)
	return s, true, nil
}

// decode parses content whose checksum is right.
func (m *logMeta) decode(b []byte) error {
	if len(b) == 0 { // four zero bytes pass for an empty file with its checksum
		return ErrDamaged
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields() // the next write would drop them
	err := d.Decode(m)
	if m.Version != metaVersion {
		return version.Unknown("format version %d", m.Version)
	}
	if err != nil {
		return version.Unknown("%v", err)
	}
	return nil
}

// change publishes a copy of the content with change made, once save has succeeded.
func (s *metaStore) change(save func(logMeta) error, change func(*logMeta)) error {
	if s.wait != nil {
		if err := s.wait(); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m := *s.now.Load()
	m.Stable = maps.Clone(m.Stable)
	change(&m)
	if err := save(m); err != nil {
		return fmt.Errorf("write %s: %w", s.path, err)
	}
	s.now.Store(&m)
	return nil
}

// write replaces the file, and frees the reserve for it if the disk is full. A server that
// cannot record a term cannot vote, so two full disks would leave a group leaderless.
func (s *metaStore) write(m logMeta) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if s.beforeWrite != nil {
		s.beforeWrite()
	}
	reserve := s.path + reserveSuffix
	err = durable.WriteSealed(s.path, b)
	if errors.Is(err, syscall.ENOSPC) && os.Remove(reserve) == nil {
		err = durable.WriteSealed(s.path, b)
	}
	if _, missing := os.Lstat(reserve); err == nil && missing != nil {
		if os.WriteFile(reserve, make([]byte, reserveBytes), 0o600) != nil {
			os.Remove(reserve) // next time, perhaps
		}
	}
	return err
}

// Load implements types.MetaStore.
func (s *metaStore) Load(string) (types.PersistentState, error) { return s.now.Load().Log, nil }

// CommitState implements types.MetaStore.
func (s *metaStore) CommitState(state types.PersistentState) error {
	return s.change(s.save, func(m *logMeta) { m.Log = state })
}

// GetStable implements types.MetaStore.
func (s *metaStore) GetStable(key []byte) ([]byte, error) {
	return s.now.Load().Stable[string(key)], nil
}

// SetStable implements types.MetaStore. The library notes the term once more when it
// starts, and panics if it cannot, which Open would take for damage.
func (s *metaStore) SetStable(key, value []byte) error {
	if old, ok := s.now.Load().Stable[string(key)]; ok && bytes.Equal(old, value) {
		return nil
	}
	return s.change(s.saveVote, func(m *logMeta) {
		if m.Stable == nil {
			m.Stable = map[string][]byte{}
		}
		m.Stable[string(key)] = value
	})
}

// Close implements types.MetaStore.
func (s *metaStore) Close() error {
	s.releaseTerms()
	return nil
}
