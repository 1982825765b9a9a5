package store

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
)

// Badger exports no call that takes a finished table, and none that replaces some by
// others, nor a table's index. These are the functions that it uses itself. If a version
// lacks one, the program does not link; if one has changed, only TestBadgerVersion says so.

//go:linkname reserveFileID github.com/dgraph-io/badger/v4.(*levelsController).reserveFileID
func reserveFileID(levels unsafe.Pointer) uint64

//go:linkname addLevel0Table github.com/dgraph-io/badger/v4.(*levelsController).addLevel0Table
func addLevel0Table(levels unsafe.Pointer, t *table.Table) error

//go:linkname buildTableOptions github.com/dgraph-io/badger/v4.buildTableOptions
func buildTableOptions(bdb *badger.DB) table.Options

//go:linkname addChanges github.com/dgraph-io/badger/v4.(*manifestFile).addChanges
func addChanges(manifest unsafe.Pointer, changes []*pb.ManifestChange, o badger.Options) error

//go:linkname replaceTables github.com/dgraph-io/badger/v4.(*levelHandler).replaceTables
func replaceTables(l *level, old, new []*table.Table) error

//go:linkname deleteTables github.com/dgraph-io/badger/v4.(*levelHandler).deleteTables
func deleteTables(l *level, old []*table.Table) error

//go:linkname fetchIndex github.com/dgraph-io/badger/v4/table.(*Table).fetchIndex
func fetchIndex(t *table.Table) *fb.TableIndex

// level begins as Badger's levelHandler does (level_handler.go).
type level struct {
	sync.RWMutex
	tables []*table.Table // of level 0 by age, the oldest first; of the others by their rows
}

// list returns the tables of a level. Only merges take any away.
func (l *level) list() []*table.Table {
	l.RLock()
	defer l.RUnlock()
	return slices.Clone(l.tables)
}

// controllerOf returns the levelsController of an open Badger.
func controllerOf(bdb *badger.DB) unsafe.Pointer {
	return reflect.ValueOf(bdb).Elem().FieldByName("lc").UnsafePointer()
}

// levelsOf returns its levels.
func levelsOf(bdb *badger.DB) []*level {
	return *(*[]*level)(reflect.ValueOf(bdb).Elem().FieldByName("lc").Elem().FieldByName("levels").Addr().UnsafePointer())
}

// manifestOf returns its manifestFile.
func manifestOf(bdb *badger.DB) unsafe.Pointer {
	return reflect.ValueOf(bdb).Elem().FieldByName("manifest").UnsafePointer()
}

// referencesTo returns how many hold a table open: its level, iterators, a merge.
func referencesTo(t *table.Table) int32 {
	return (*atomic.Int32)(reflect.ValueOf(t).Elem().FieldByName("ref").Addr().UnsafePointer()).Load()
}

const bitDelete = 1 << 0 // how Badger marks a deletion (value.go)
