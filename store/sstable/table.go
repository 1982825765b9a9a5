package sstable

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"

	"shardkv/store/fault"
)

// Table is a mapped table file. It starts with one reference, and its file is
// deleted with the last. It counts them itself, because Dir.Release must know
// which one is the last and Badger does not tell.
type Table struct {
	*table.Table
	refs  atomic.Int32
	stale uint32

	decoded atomic.Int64 // blocks that lookups and short scans have decompressed

	prefixes atomic.Pointer[y.Filter] // optional; see Prefixes
}

// errRejected says that Badger cannot read the index or the last block of a table.
var errRejected = errors.New("table does not open")

// Open maps a table that has passed VerifyEnds.
func Open(path string, codec Codec) (*Table, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, fault.OpenFailed(path, err)
	}
	t, err := openFile(f, codec)
	if errors.Is(err, errRejected) {
		return nil, fault.BadFile(path, err)
	}
	return t, err
}

// openFile maps f, which the table then owns. After an error f is closed.
func openFile(f *os.File, codec Codec) (*Table, error) {
	mapped, err := z.OpenMmapFileUsing(f, 0, true)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	t, err := readEnds(mapped, codec)
	if err == nil {
		return t, nil
	}
	// Badger closes and unmaps the file only if it fails before it reads the content.
	if errors.Is(f.Close(), os.ErrClosed) {
		return nil, err
	}
	return nil, errors.Join(fmt.Errorf("%w: %w", errRejected, err), z.Munmap(mapped.Data))
}

// readEnds has Badger read the index and the last block. It returns a panic or
// an unreadable page as an error.
func readEnds(mapped *z.MmapFile, codec Codec) (t *Table, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %.200q", fmt.Sprint(r)) // Badger's text has several lines and the whole index.
		}
	}()
	opened, err := table.OpenTable(mapped, table.Options{ChkMode: options.OnBlockRead, Compression: codec, BlockSize: blockBytes})
	if err != nil {
		return nil, err
	}
	t = &Table{Table: opened, stale: opened.StaleDataSize()}
	t.IncrRef()
	return t, nil
}

// StaleDataSize returns the bytes of stale entries. Unlike Badger's method it does
// not read the mapping, so it is safe outside fault.Latch.Guard.
func (t *Table) StaleDataSize() uint32 { return t.stale }

// TakeDecoded returns how many blocks lookups and short scans have decompressed since the last call.
func (t *Table) TakeDecoded() int64 { return t.decoded.Swap(0) }

// IncrRef adds a reference.
func (t *Table) IncrRef() { t.refs.Add(1) }

// DecrRef drops a reference, and deletes the file with the last.
func (t *Table) DecrRef() error {
	if t.refs.Add(-1) > 0 {
		return nil
	}
	return t.Delete()
}

// Close unmaps the table, whatever references it has, and keeps its file.
func (t *Table) Close() error {
	const keepLength = -1
	return t.Table.Close(keepLength)
}
