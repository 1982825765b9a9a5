package store

import (
	"errors"
	"fmt"
	"log/slog"
	"time"
)

// Limits of rows and batches. A row of more is a programming error: the layers
// above refuse keys and values long before.
const (
	MaxRowKey   = 60_000      // bytes; Badger's own limit is 65,000
	MaxRowValue = 1<<20 - 1   // bytes; more than the largest value of a client with its header
	MaxEntry    = 1280 * 1024 // bytes of rows that one entry may write and still fit after Full() == false
	entryRows   = 8192        // rows, likewise; more are committed in parts

	// Of a batch, which holds what it gathers twice: in itself and, committed, in a layer.
	maxBatchBytes = 4 << 20
	maxBatchRows  = 4 * entryRows
)

const (
	MinMemTable     = 16 << 20
	DefaultMemTable = 24 << 20 // checkpoints come sooner as a rule
	minReserve      = 1 << 20
	levelZeroTables = 12 // before they are merged, on average
	levelZeroJitter = 3  // more or fewer than that
	levelZeroUrgent = 20 // before that goes before other merges
	levelZeroStall  = 28 // before a spill waits for it

	// With Badger's 10 MiB there is one more level between level 0 and most of the rows,
	// and each copies every row several times.
	baseLevelBytes = 128 << 20
	tableBytes     = 16 << 20 // of a table that a merge makes
	rowOverhead    = 32       // bytes that a row takes in a table beside its own: version, header, index

	// Of Badger's own memtable and value log, which stay empty. The memtable is in the heap all
	// the same, and the garbage collector lets as much garbage grow as there is in the heap.
	unusedMemtable = 128 << 10
	valueLogBytes  = 1 << 20
)

// DefaultReserve is what a store leaves free, in bytes, for what it writes by itself.
// Commit wants more while the next merge does: see admit.
const DefaultReserve = 256 << 20

// Config says where the rows are and how much memory they may use. Zero values
// take the defaults.
type Config struct {
	Dir           string       // directory of this store alone; created if missing
	MemTableBytes int64        // what a layer holds before the writer has to wait until it is a table; default DefaultMemTable, minimum MinMemTable
	ReserveBytes  int64        // free bytes of the file system below which no batch is begun; default DefaultReserve
	Log           *slog.Logger // default: discard

	Spilled func(took time.Duration) // is told when a layer has become a table; optional
}

// withDefaults returns c filled in, or all that is wrong with it.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	if c.Dir == "" {
		errs = append(errs, errors.New("no directory"))
	}
	if c.MemTableBytes == 0 {
		c.MemTableBytes = DefaultMemTable
	}
	if c.MemTableBytes < MinMemTable || c.MemTableBytes >= 1<<30 {
		errs = append(errs, fmt.Errorf("memtable of %d bytes, want %d … %d", c.MemTableBytes, MinMemTable, 1<<30))
	}
	if c.ReserveBytes == 0 {
		c.ReserveBytes = DefaultReserve
	}
	if c.ReserveBytes < minReserve {
		errs = append(errs, fmt.Errorf("reserve of %d bytes, want at least %d", c.ReserveBytes, minReserve))
	}
	if c.Spilled == nil {
		c.Spilled = func(time.Duration) {}
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if err := errors.Join(errs...); err != nil {
		return c, fmt.Errorf("store: config: %w", err)
	}
	return c, nil
}
