// Package badgerx opens Badger as a registry of table files. It holds every
// use of Badger's unexported functions, fields and constants.
//
// The store needs them because it compacts by itself, and Badger exports no way
// to add a finished table or to replace some. The TestUpstream tests show each
// fault that the store works around, and fail once Badger has fixed it.
package badgerx

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
)

// The linker does not check these signatures. TestPrivateDeclarations does.

//go:linkname addLevel0Table github.com/dgraph-io/badger/v4.(*levelsController).addLevel0Table
func addLevel0Table(controller unsafe.Pointer, t *table.Table) error

//go:linkname addChanges github.com/dgraph-io/badger/v4.(*manifestFile).addChanges
func addChanges(manifest unsafe.Pointer, changes []*pb.ManifestChange, o badger.Options) error

//go:linkname replaceTables github.com/dgraph-io/badger/v4.(*levelHandler).replaceTables
func replaceTables(l *Level, old, new []*table.Table) error

//go:linkname deleteTables github.com/dgraph-io/badger/v4.(*levelHandler).deleteTables
func deleteTables(l *Level, old []*table.Table) error

// BitDelete marks a tombstone in the flags of an entry.
const BitDelete = 1 << 0

func field(pointer any, name string) reflect.Value {
	return reflect.ValueOf(pointer).Elem().FieldByName(name)
}

// AddToL0 records a table in the MANIFEST and makes it the newest of level 0,
// which takes its own reference.
func AddToL0(db *badger.DB, t *table.Table) error {
	return addLevel0Table(field(db, "lc").UnsafePointer(), t)
}

// AppendManifest adds one atomic change set to the MANIFEST and syncs it.
func AppendManifest(db *badger.DB, changes []*pb.ManifestChange) error {
	return addChanges(field(db, "manifest").UnsafePointer(), changes, db.Opts())
}

// Refs returns the reference count of a table.
func Refs(t *table.Table) int32 {
	return (*atomic.Int32)(field(t, "ref").Addr().UnsafePointer()).Load()
}

// Level mirrors the first fields of Badger's levelHandler.
type Level struct {
	mu     sync.RWMutex
	tables []*table.Table
}

// Levels returns the levels of db, level 0 first.
func Levels(db *badger.DB) []*Level {
	return *(*[]*Level)(field(db, "lc").Elem().FieldByName("levels").Addr().UnsafePointer())
}

// Tables lists the tables: oldest first in level 0, in key order elsewhere.
// It takes no references, so a compaction may unmap them.
func (l *Level) Tables() []*table.Table {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Clone(l.tables)
}

// WithTables calls fn with that list while no table can leave the level.
func (l *Level) WithTables(fn func([]*table.Table)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	fn(l.tables)
}

// Replace swaps tables, and the level's references to them, below level 0.
func (l *Level) Replace(old, new []*table.Table) error { return replaceTables(l, old, new) }

// Delete removes tables and drops the level's references to them.
func (l *Level) Delete(old []*table.Table) error { return deleteTables(l, old) }
