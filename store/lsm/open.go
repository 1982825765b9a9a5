package lsm

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"shardkv/internal/base/durable"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// openSpace is the free bytes that Open asks for. It writes to the MANIFEST, and
// a full disk should be reported as ErrFull before that.
const openSpace = 1 << 20

// Open opens or creates a tree and starts its compactions. It deletes files,
// so an existing directory must pass Verify first.
func Open(c Config) (*Tree, error) {
	if c.Lasting == nil {
		c.Lasting = func() []uint64 { return nil }
	}
	if err := durable.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, markTransient(err)
	}
	lock, err := lockDir(c.Dir)
	if err != nil {
		return nil, err
	}
	t := &Tree{conf: c, lock: lock, levels: newLevels()}
	if err := t.load(); err != nil {
		return nil, errors.Join(err, t.closeFiles())
	}
	t.scheduler.start(t)
	return t, nil
}

// lockDir takes the lock that Badger takes, so that a tool built on Badger cannot
// open the tree, and delete or compact its tables, while it is in use.
func lockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("%s is in use by another process: %w", dir, err), f.Close())
	}
	return f, nil
}

// load reads the directory. It deletes no table before all listed ones are open.
func (t *Tree) load() (err error) {
	dir := t.conf.Dir
	if err := removeFiles(dir, holdsNoRows); err != nil {
		return err
	}
	if err := fault.CheckSpace(dir, openSpace); err != nil {
		return err
	}
	t.manifest, err = openManifest(dir)
	if err != nil {
		return markTransient(err)
	}
	if err := t.openTables(); err != nil {
		return err
	}
	if err := removeFiles(dir, t.unlisted); err != nil {
		return err
	}
	// New tables reuse the names of unlisted ones, which must not come back.
	if err := durable.Sync(dir); err != nil {
		return err
	}
	return t.rebuildCatalog()
}

// openTables fills the levels with the tables that the MANIFEST lists.
func (t *Tree) openTables() error {
	var lastID uint64
	for _, id := range slices.Sorted(maps.Keys(t.manifest.tables)) {
		listed := t.manifest.tables[id]
		opened, err := sstable.Open(table.NewFilename(id, t.conf.Dir), listed.Compression)
		if err != nil {
			return err
		}
		l := t.levels[listed.Level]
		l.tables = append(l.tables, opened)
		lastID = id
	}
	t.files = sstable.NewDir(t.conf.Dir, lastID)
	for _, l := range t.levels[1:] {
		slices.SortFunc(l.tables, l.order)
		if err := checkDisjoint(l.tables); err != nil {
			return fault.BadFile(t.manifest.path, err)
		}
	}
	return nil
}

// unlisted reports whether a file is a table that the MANIFEST does not list:
// an unfinished output, or an input that was not yet deleted.
func (t *Tree) unlisted(name string) bool {
	id, isTable := table.ParseFileID(name)
	_, listed := t.manifest.tables[id]
	return isTable && !listed
}

// holdsNoRows reports whether a file is a recycled table, an unfinished MANIFEST, or
// one that Badger makes when it opens a directory, as it does in releases up to 0.4.0.
// Verify has refused any table that refers to a value log.
func holdsNoRows(name string) bool {
	switch filepath.Ext(name) {
	case sstable.RecycledSuffix, ".mem", ".vlog":
		return true
	}
	switch name {
	case badger.ManifestFilename + tempSuffix, "MANIFEST-REWRITE", "DISCARD", "LOCK", badger.KeyRegistryFileName:
		return true
	}
	return false
}

func removeFiles(dir string, matches func(name string) bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() || !matches(e.Name()) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// BeginClose lifts the throttle and the level 0 limit for the last flush.
func (t *Tree) BeginClose() { t.closing.Store(true) }

// Close sets the latch, waits for a running compaction and closes the files.
// Further calls do nothing.
func (t *Tree) Close() (err error) {
	t.closeOnce.Do(func() {
		t.conf.Latch.Set(fault.ErrClosed)
		t.scheduler.stop()
		_ = t.rebuildCatalog() // drops the catalog, since the latch is set
		err = t.closeFiles()
	})
	return err
}

// closeFiles closes whatever is open, the lock last.
func (t *Tree) closeFiles() (err error) {
	for _, u := range slices.Concat(t.allTables()...) {
		err = errors.Join(err, u.Close())
	}
	if t.manifest != nil {
		err = errors.Join(err, t.manifest.close())
	}
	return errors.Join(err, t.lock.Close())
}
