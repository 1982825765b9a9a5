package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"shardkv/internal/tooling/storetest"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// TestDamagedHeaders: release 0.4.0 leaves files of Badger that hold no rows: its log,
// the value logs, the key registry. A damaged or lost one costs the replica nothing:
// an error that is not damage would leave it down for good.
func TestDamagedHeaders(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	apply(t, s, 0, 100, every(3))
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	apply(t, s, 100, 120, every(3))
	killed := crash(t, s)
	db, err := badger.OpenManaged(storetest.BadgerOptions(rowsDir(t, killed)))
	check(t, err)
	defer db.Close()
	changes := map[string]func([]byte) []byte{"emptied": truncateAt(0), "cut to 5": truncateAt(5), "cut to 19": truncateAt(19), "cut to 20": truncateAt(20), "cut to 27": truncateAt(27)}
	for _, at := range testsize.Pick([]int64{0}, []int64{0, 5, 7, 8, 16, 19, 20, 24, 27}) {
		changes[fmt.Sprint("flipped at ", at)] = flip(at)
	}
	changes["lost"] = nil
	for _, file := range []string{"*.vlog", "*.mem", "KEYREGISTRY", "DISCARD"} {
		for what, change := range changes {
			t.Run(file+" "+what, func(t *testing.T) {
				dir := t.TempDir()
				copyTree(t, killed, dir)
				path := glob(t, rowsDir(t, dir), file)
				if change == nil {
					if err := os.Remove(path); err != nil {
						t.Fatal(err)
					}
				} else {
					damageFile(t, path, func(b []byte) []byte { // an old value log is shorter than the longest cut
						n := len(b)
						b = change(append(b, make([]byte, 28)...))
						return b[:min(n, len(b))]
					})
				}
				got, err := Open(config(dir))
				if err != nil {
					t.Fatalf("open: %v", err)
				}
				defer got.Close()
				expect(t, got, 100)
			})
		}
	}
}

// TestValueLogsHoldNothing: the largest row stays in the tables; a table that
// refers to a value log, as none of ours does, keeps the logs from being removed.
func TestValueLogsHoldNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, dir)
	b := s.Begin()
	b.Put([]byte("large"), noise(1, MaxRowValue))
	if err := b.Commit(testMeta(1)); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	rows := rowsDir(t, dir)
	if logs, err := filepath.Glob(filepath.Join(rows, "*.vlog")); err != nil || len(logs) > 0 {
		t.Fatalf("value logs %v: %v", logs, err)
	}
	s = open(t, dir)
	v := s.View()
	got, _ := v.Get([]byte("large"))
	v.Close()
	if !bytes.Equal(got, noise(1, MaxRowValue)) {
		t.Fatalf("a row of %d bytes, want %d", len(got), MaxRowValue)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	db, err := badger.OpenManaged(storetest.BadgerOptions(rows).WithValueThreshold(100))
	if err != nil {
		t.Fatal(err)
	}
	txn := db.NewTransactionAt(1, true)
	if err := errors.Join(txn.Set([]byte("outside"), noise(2, 1000)), txn.CommitAt(2, nil), db.Close()); err != nil {
		t.Fatal(err)
	}
	before, err := filepath.Glob(filepath.Join(rows, "*.vlog"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(config(dir)); !errors.Is(err, version.ErrUnknown) || !strings.Contains(err.Error(), "refers to a value log") {
		t.Fatalf("open: %v, want what the table refers to", err)
	}
	if after, err := filepath.Glob(filepath.Join(rows, "*.vlog")); err != nil || !slices.Equal(after, before) {
		t.Fatalf("value logs %v, want %v: %v", after, before, err)
	}
}
