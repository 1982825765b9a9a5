package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"shardkv/internal/base/fairshare"
	"shardkv/store/sstable"
)

// Limits of rows and batches. A row of more is a programming error: the packages
// above refuse keys and values long before.
const (
	MaxRowKey   = 60_000      // bytes; Badger's own limit is 65,000
	MaxRowValue = 1<<20 - 1   // bytes; longer values of clients are cut into several rows
	MaxEntry    = 1280 * 1024 // bytes of rows that one entry may write and still fit after Full() == false
	entryRows   = 8192        // rows, likewise; an entry of more makes its batch larger

	// Of a batch, which holds what it gathers twice: in itself and, committed, in a memtable.
	maxBatchBytes = 4 << 20
	maxBatchRows  = 4 * entryRows
)

const (
	MinMemTable     = 16 << 20
	DefaultMemTable = 24 << 20 // checkpoints come sooner as a rule
	minReserve      = 1 << 20
	// keptMemtables bounds the memtables that a Hold keeps beside the active one.
	keptMemtables = 4
)

// DefaultReserve is what a store leaves free, in bytes, for what it writes by itself.
// Commit wants more while the next compaction does: see admit.
const DefaultReserve = 256 << 20

// Config says where the rows are and how much memory they may use. Zero values
// take the defaults.
type Config struct {
	Dir           string       // directory of this store alone; created if missing
	MemTableBytes int64        // what a memtable holds before the writer has to wait until it is a table; default DefaultMemTable, minimum MinMemTable
	ReserveBytes  int64        // free bytes of the file system below which no batch is begun; default DefaultReserve
	Log           *slog.Logger // default: discard

	// MemTables is shared with the other stores of a node, and may lower MemTableBytes. Optional.
	MemTables fairshare.Pool

	Spilled func(took time.Duration) // is called after each flush of a memtable; optional

	Cache    *Cache      // of decompressed blocks; nil: every read decompresses its block
	Compress func() bool // says whether the next table is compressed; default: none is
}

// Cache keeps decompressed blocks on the Go heap, for any number of stores.
type Cache = sstable.Cache

// NewCache returns a Cache that grows to so many bytes.
func NewCache(bytes int64) *Cache { return sstable.NewCache(bytes) }

// withDefaults returns c filled in, or all that is wrong with it.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	if c.Dir == "" {
		errs = append(errs, errors.New("no directory"))
	}
	c.MemTableBytes = cmp.Or(c.MemTableBytes, DefaultMemTable)
	if c.MemTableBytes < MinMemTable || c.MemTableBytes >= 1<<30 {
		errs = append(errs, fmt.Errorf("memtable of %d bytes, want %d … %d", c.MemTableBytes, MinMemTable, 1<<30))
	}
	c.ReserveBytes = cmp.Or(c.ReserveBytes, DefaultReserve)
	if c.ReserveBytes < minReserve {
		errs = append(errs, fmt.Errorf("reserve of %d bytes, want at least %d", c.ReserveBytes, minReserve))
	}
	if c.Spilled == nil {
		c.Spilled = func(time.Duration) {}
	}
	if c.Compress == nil {
		c.Compress = func() bool { return false }
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if err := errors.Join(errs...); err != nil {
		return c, fmt.Errorf("store: config: %w", err)
	}
	return c, nil
}

// memtableLimit returns the size at which the active memtable is full. The other half of the
// store's share is for the one being flushed.
func (c *Config) memtableLimit() int64 { return c.MemTables.Limit(2*c.MemTableBytes) / 2 }
