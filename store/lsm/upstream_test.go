package lsm_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/tooling/storetest"
)

// Each test here shows a fault or gap of Badger through its exported API alone.
// It fails once Badger is cured, and names the workaround that can then go.

var (
	check = storetest.Check
	stock = storetest.BadgerOptions
)

const rows = 300

func row(n int) []byte { return fmt.Appendf(nil, "r%03d", n) }

func cured(t *testing.T, workaround string, observed ...any) {
	t.Helper()
	t.Errorf("Badger seems cured (observed %v): reconsider %s", observed, workaround)
}

func open(t *testing.T, o badger.Options) *badger.DB {
	db, err := badger.OpenManaged(o)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// written returns the directory of a closed Badger with all rows in one table.
func written(t *testing.T) string {
	dir := t.TempDir()
	db := open(t, stock(dir).WithMemTableSize(4<<20))
	txn := db.NewTransactionAt(0, true)
	for n := range rows {
		check(t, txn.Set(row(n), make([]byte, 200)))
	}
	check(t, errors.Join(txn.CommitAt(1, nil), db.Close()))
	return dir
}

func find(t *testing.T, dir, pattern string) string {
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if len(paths) != 1 {
		t.Fatalf("%s: %v, %v", pattern, paths, err)
	}
	return paths[0]
}

// flip inverts a byte of a file; a negative offset counts from the end.
func flip(t *testing.T, path string, at int) {
	b, err := os.ReadFile(path)
	check(t, err)
	b[(at+len(b))%len(b)] ^= 0xff
	check(t, os.WriteFile(path, b, 0o600))
}

// missing counts the rows that Get says do not exist.
func missing(db *badger.DB) (count int) {
	txn := db.NewTransactionAt(1, false)
	defer txn.Discard()
	for n := range rows {
		if _, err := txn.Get(row(n)); errors.Is(err, badger.ErrKeyNotFound) {
			count++
		}
	}
	return count
}

func recovered(fn func()) (r any) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { r = recover() }()
	fn()
	return nil
}

// builder returns one with about 3 KiB in each row.
func builder(t *testing.T) *table.Builder {
	b := table.NewTableBuilder(table.Options{BlockSize: 4 << 10})
	t.Cleanup(b.Close)
	for n := range rows {
		b.Add(y.KeyWithTs(row(n), 1), y.ValueStruct{Value: make([]byte, 3<<10)}, 0)
	}
	return b
}

// The control: without an injected fault the steps below lose nothing.
func TestUpstreamIntact(t *testing.T) {
	dir := written(t)
	check(t, open(t, stock(dir).WithCompactL0OnClose(true)).Close())
	if db := open(t, stock(dir)); missing(db) != 0 || db.Tables()[0].Level == 0 {
		t.Errorf("%d rows are missing from %v", missing(db), db.Tables())
	}
}

func TestUpstreamGetHidesDamage(t *testing.T) {
	dir := written(t)
	flip(t, find(t, dir, "*.sst"), 5000)
	if missing(open(t, stock(dir))) == 0 {
		cured(t, "sstable.Catalog", "no false absence")
	}
}

func TestUpstreamIteratorHidesDamage(t *testing.T) {
	dir := written(t)
	flip(t, find(t, dir, "*.sst"), 5000)
	txn := open(t, stock(dir)).NewTransactionAt(1, false)
	defer txn.Discard()
	it, n := txn.NewIterator(badger.IteratorOptions{}), 0
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		n++
	}
	if n == rows {
		cured(t, "sstable.Iterator", n)
	}
	for m := range reflect.TypeOf(it).Methods() {
		if strings.Contains(m.Type.String(), "error") {
			cured(t, "sstable.Iterator", m.Name)
		}
	}
}

func TestUpstreamCompactionDropsReadError(t *testing.T) {
	dir := written(t)
	flip(t, find(t, dir, "*.sst"), 5000)
	err := open(t, stock(dir).WithCompactL0OnClose(true)).Close()
	// Intact rows are gone, and so is the evidence.
	if db := open(t, stock(dir)); err != nil || missing(db) < rows/2 || db.VerifyChecksum() != nil {
		cured(t, "the compaction in lsm", err, missing(db))
	}
}

func TestUpstreamCompactionDropsWriteError(t *testing.T) {
	dir := written(t)
	db := open(t, stock(dir).WithCompactL0OnClose(true))
	check(t, os.WriteFile(table.NewFilename(db.Tables()[0].ID+1, dir), nil, 0o600)) // the output cannot be created
	if err, lost := db.Close(), missing(open(t, stock(dir))); err != nil || lost != rows {
		cured(t, "the compaction in lsm", err, lost)
	}
}

func TestUpstreamDeletesTablesOfLostManifest(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"removed":         os.Remove,
		"cut in a set":    func(path string) error { return os.Truncate(path, 25) },
		"cut after a set": func(path string) error { return os.Truncate(path, 16) },
	} {
		dir := written(t)
		path := find(t, dir, "*.sst")
		check(t, damage(find(t, dir, badger.ManifestFilename)))
		if db, err := badger.OpenManaged(stock(dir)); err == nil {
			check(t, db.Close())
		}
		if _, err := os.Stat(path); err == nil {
			cured(t, "lsm.ManifestSum", name, "the table stays")
		}
	}
}

func TestUpstreamPanicsOverLastBlock(t *testing.T) {
	data, o := builder(t).Finish(), &table.Options{ChkMode: options.OnBlockRead}
	intact, err := table.OpenInMemoryTable(data, 1, o)
	check(t, err)
	end := int(intact.OnDiskSize()) - intact.IndexSize()
	data[end-8-int(y.BytesToU32(data[end-4:]))] ^= 1 // the number of entries
	if recovered(func() { _, err = table.OpenInMemoryTable(data, 1, o) }) == nil {
		cured(t, "sstable.VerifyEnds and sstable.Verify", err)
	}
}

func TestUpstreamReadErrorIsASignal(t *testing.T) {
	dir := written(t)
	db := open(t, stock(dir))
	check(t, os.Truncate(find(t, dir, "*.sst"), 0))
	if recovered(func() { missing(db) }) == nil {
		cured(t, "fault.Latch.Guard", "no signal")
	}
}

func TestUpstreamRefusesLongTornSet(t *testing.T) {
	dir := written(t)
	path := find(t, dir, badger.ManifestFilename)
	b, err := os.ReadFile(path)
	check(t, err)
	check(t, os.WriteFile(path, append(b, "\x00\x00\x01\x00crc.torn"...), 0o600))
	if db, err := badger.OpenManaged(stock(dir)); err == nil {
		cured(t, "the copy in lsm.openForReplay", db.Close())
	}
}

func TestUpstreamBuilderHoldsWholeTable(t *testing.T) {
	live := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools are emptied by two
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := live()
	data := builder(t).Finish()
	if held := live() - before; held < 2*len(data) {
		cured(t, "sstable.Builder", held, len(data))
	}
	runtime.KeepAlive(data)
}

func TestUpstreamExportsNoTableEdits(t *testing.T) {
	for m := range reflect.TypeFor[*badger.DB]().Methods() {
		if s := m.Type.String(); strings.Contains(s, "table.Table") || strings.Contains(s, "ManifestChange") || strings.Contains(m.Name, "Ingest") {
			cured(t, "lsm.level and lsm.manifestFile", m.Name)
		}
	}
	for m := range reflect.TypeFor[*table.Table]().Methods() {
		if strings.Contains(m.Name, "Ref") && m.Name != "IncrRef" && m.Name != "DecrRef" {
			cured(t, "the reference count of sstable.Table", m.Name)
		}
	}
}
