package storetest

import (
	"math"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// BadgerOptions returns the options with which release 0.4.0 opens Badger. It starts
// quickly with them, and neither compacts nor compresses.
func BadgerOptions(dir string) badger.Options {
	const memtable = 128 << 10
	return badger.DefaultOptions(dir).
		WithDetectConflicts(false).
		WithMemTableSize(memtable).
		WithNumMemtables(1).
		WithNumLevelZeroTablesStall(math.MaxInt).
		WithNumCompactors(0).
		WithCompactL0OnClose(false).
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithValueThreshold(memtable / 10). // Badger wants it to fit the memtable
		WithValueLogFileSize(1 << 20).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithMetricsEnabled(false).
		WithLogger(nil)
}
