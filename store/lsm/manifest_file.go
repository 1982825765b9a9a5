package lsm

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"

	"shardkv/internal/base/durable"
	"shardkv/store/sstable"
)

// The MANIFEST is rewritten once it records more than rewriteDeletions deleted
// tables, and more than rewriteRatio for each live one.
const (
	rewriteDeletions = 10_000
	rewriteRatio     = 10
)

// manifestFile writes the MANIFEST of a tree. After an error it may only be closed,
// because the file may or may not have the last change set.
type manifestFile struct {
	path      string
	file      *os.File
	size      int64
	tables    map[uint64]badger.TableManifest // the live ones, by id
	deletions int                             // that the file records
}

// openManifest reads the MANIFEST of dir, or creates one with an empty change set.
// What it has read is then durable, so the tables that it does not list may be deleted.
// The caller closes the result, also after an error.
func openManifest(dir string) (*manifestFile, error) {
	m := &manifestFile{path: filepath.Join(dir, badger.ManifestFilename), tables: map[uint64]badger.TableManifest{}}
	b, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return m, m.rewrite()
	}
	if err != nil {
		return m, err
	}
	state, err := replayManifest(m.path, b)
	if err != nil {
		return m, err
	}
	m.tables = state.Tables
	m.deletions = state.Deletions
	return m, m.resume(b)
}

// resume opens the file, whose content is b, for appending.
func (m *manifestFile) resume(b []byte) (err error) {
	last, end := lastSet(b)
	m.file, err = os.OpenFile(m.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	// No reader would get past a torn change set to those that follow.
	if err := m.file.Truncate(int64(end)); err != nil {
		return err
	}
	// The last set may be only in the page cache. If its sync has failed, the kernel
	// takes its pages for clean, so it is written again.
	m.size = int64(last)
	if err := m.write(b[last:end]); err != nil {
		return err
	}
	// Likewise, a rewrite may have ended between its rename and its sync.
	return durable.Sync(filepath.Dir(m.path))
}

// append records changes atomically and durably.
func (m *manifestFile) append(changes []*pb.ManifestChange) error {
	if err := m.apply(changes); err != nil {
		return err
	}
	if m.deletions > max(rewriteDeletions, rewriteRatio*len(m.tables)) {
		return m.rewrite()
	}
	set, err := appendSet(nil, changes)
	if err != nil {
		return err
	}
	return m.write(set)
}

// apply updates the live tables. It refuses a table that is listed already,
// because a MANIFEST with that change could not be read again.
func (m *manifestFile) apply(changes []*pb.ManifestChange) error {
	for _, c := range changes {
		if c.Op == pb.ManifestChange_DELETE {
			delete(m.tables, c.Id)
			m.deletions++
			continue
		}
		if _, listed := m.tables[c.Id]; listed {
			return fmt.Errorf("%s lists table %d already", m.path, c.Id)
		}
		m.tables[c.Id] = badger.TableManifest{Level: uint8(c.Level), Compression: sstable.Codec(c.Compression)}
	}
	return nil
}

func (m *manifestFile) write(set []byte) error {
	if _, err := m.file.WriteAt(set, m.size); err != nil {
		return err
	}
	m.size += int64(len(set))
	return m.file.Sync()
}

// rewrite atomically replaces the file with one change set of the live tables.
// ManifestSum.rewrittenAs relies on that form, also in released binaries.
func (m *manifestFile) rewrite() error {
	var changes []*pb.ManifestChange
	for _, id := range slices.Sorted(maps.Keys(m.tables)) {
		changes = append(changes, creation(id, int(m.tables[id].Level), m.tables[id].Compression))
	}
	b, err := appendSet([]byte(knownHeader), changes)
	if err != nil {
		return err
	}
	if err := m.close(); err != nil {
		return err
	}
	if err := durable.WriteFile(m.path, b); err != nil {
		return err
	}
	m.size = int64(len(b))
	m.deletions = 0
	m.file, err = os.OpenFile(m.path, os.O_WRONLY, 0)
	return err
}

func (m *manifestFile) close() error {
	if m.file == nil {
		return nil
	}
	err := m.file.Close()
	m.file = nil
	return err
}

func creation(id uint64, level int, codec sstable.Codec) *pb.ManifestChange {
	return &pb.ManifestChange{Op: pb.ManifestChange_CREATE, Id: id, Level: uint32(level), Compression: uint32(codec)}
}

func deletion(id uint64) *pb.ManifestChange {
	return &pb.ManifestChange{Op: pb.ManifestChange_DELETE, Id: id}
}

// editManifest appends a change set, unless an earlier one has failed and may be torn.
func (t *Tree) editManifest(changes ...*pb.ManifestChange) error {
	t.manifestMu.Lock()
	defer t.manifestMu.Unlock()
	if err := t.conf.Latch.Err(); err != nil {
		return err
	}
	return t.writeFailed(t.manifest.append(changes))
}
