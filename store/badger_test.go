package store

import (
	"maps"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

// badgerRows returns the rows, but for the meta row, that Badger reads with its defaults.
func badgerRows(t *testing.T, dir string) map[string]string {
	db, err := badger.Open(badger.DefaultOptions(dir).WithLogger(nil))
	check(t, err)
	defer func() { check(t, db.Close()) }()
	check(t, db.VerifyChecksum())
	txn := db.NewTransaction(false)
	defer txn.Discard()
	it := txn.NewIterator(badger.DefaultIteratorOptions)
	defer it.Close()
	rows := map[string]string{}
	for it.Rewind(); it.Valid(); it.Next() {
		value, err := it.Item().ValueCopy(nil)
		check(t, err)
		rows[string(it.Item().Key())] = string(value)
	}
	delete(rows, string(metaKey))
	return rows
}

// A stopped replica is a Badger database, and still a replica after Badger has closed it.
func TestStockBadgerReadsEveryRow(t *testing.T) {
	t.Parallel()
	from := open(t, t.TempDir())
	apply(t, from, 0, 200, every(5))
	installed := open(t, t.TempDir())
	check(t, installed.Install(exported(t, from)))
	check(t, from.db.Load().compact(t.Context()))
	for name, s := range map[string]*Store{"compacted": from, "installed": installed} {
		apply(t, s, 200, 300, every(5))
		flush(t, s)
		apply(t, s, 300, 400, every(5))
		check(t, s.Close())
		if got, want := badgerRows(t, rowsDir(t, s.conf.Dir)), model(400); !maps.Equal(got, want) {
			t.Errorf("%s: Badger reads %d rows that are not the %d written", name, len(got), len(want))
		}
		s = open(t, s.conf.Dir)
		apply(t, s, 400, 450, every(5))
		expect(t, reopen(t, s), 450)
	}
}
