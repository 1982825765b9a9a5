package lsm

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"

	"shardkv/internal/tooling/storetest"
	"shardkv/internal/version"
	"shardkv/store/fault"
	"shardkv/store/memtable"
	"shardkv/store/sstable"
)

func manifestPath(dir string) string { return filepath.Join(dir, badger.ManifestFilename) }

func readManifest(t testing.TB, dir string) []byte {
	b, err := os.ReadFile(manifestPath(dir))
	check(t, err)
	return b
}

func writeManifest(t testing.TB, dir string, parts ...[]byte) {
	check(t, os.WriteFile(manifestPath(dir), slices.Concat(parts...), 0o600))
}

func encodeSet(t testing.TB, changes ...*pb.ManifestChange) []byte {
	b, err := appendSet(nil, changes)
	check(t, err)
	return b
}

// churn returns changes that create and delete a table so many times.
func churn(times int) []*pb.ManifestChange {
	return slices.Repeat([]*pb.ManifestChange{creation(99, 0, sstable.Plain), deletion(99)}, times)
}

func verify(dir string, sum ManifestSum) error {
	return Verify(dir, sum, func(_, _ []byte) error { return nil })
}

// checkpoint returns the sum that a checkpoint would record now.
func (f *fixture) checkpoint() ManifestSum {
	sum, err := SyncManifest(f.conf.Dir)
	check(f.t, err)
	return sum
}

// restart opens the closed tree as its owner does, and reads its rows.
func (f *fixture) restart(sum ManifestSum) {
	f.t.Helper()
	check(f.t, verify(f.conf.Dir, sum))
	f.openIn(f.conf.Dir)
	f.expectRows()
}

// The complete change sets of any bytes are a prefix, and complete themselves.
func FuzzManifest(f *testing.F) {
	tree := open(f, f.TempDir())
	tree.flush()
	b := readManifest(f, tree.conf.Dir)
	if len(wholeSets(b)) != len(b) {
		f.Fatalf("%d of %d bytes are whole", len(wholeSets(b)), len(b))
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if w := wholeSets(b); !bytes.HasPrefix(b, w) || len(wholeSets(w)) != len(w) {
			t.Fatalf("%q of %q is whole", w, b)
		}
	})
}

// A new MANIFEST with one flush has the bytes that Badger writes.
func TestManifestIsBadgers(t *testing.T) {
	dir := t.TempDir()
	db, err := badger.OpenManaged(storetest.BadgerOptions(dir).WithCompression(sstable.Snappy).WithBlockCacheSize(1 << 20))
	check(t, err)
	txn := db.NewTransactionAt(0, true)
	check(t, errors.Join(txn.Set([]byte("row"), nil), txn.CommitAt(1, nil), db.Close()))
	f := open(t, t.TempDir())
	f.flush()
	if got, want := readManifest(t, f.conf.Dir), readManifest(t, dir); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A crash may leave any prefix of a change set. The long set here announces more
// bytes than the file has, which Badger would refuse.
func TestTornManifest(t *testing.T) {
	for name, deletions := range map[string]int{"first": 0, "rewritten": rewriteDeletions + 1} {
		t.Run(name, func(t *testing.T) {
			f := open(t, t.TempDir())
			f.flushKiB(4)
			sum := f.checkpoint()
			check(t, f.editManifest(churn(deletions)...))
			check(t, f.editManifest(churn(4)...)) // A tear within headBytes cannot be told from damage.
			check(t, f.Close())
			dir := f.conf.Dir
			whole := readManifest(t, dir)
			set := encodeSet(t, append(churn(12), deletion(1))...)
			for length := range len(set) {
				writeManifest(t, dir, whole, set[:length])
				if err := verify(dir, sum); err != nil {
					t.Fatalf("torn after %d bytes: %v", length, err)
				}
				m, err := openManifest(dir)
				check(t, errors.Join(err, m.close()))
				if got := readManifest(t, dir); !bytes.Equal(got, whole) || len(m.tables) != 1 {
					t.Fatalf("torn after %d bytes: got %q with %v, want %q", length, got, m.tables, whole)
				}
			}
			writeManifest(t, dir, whole, set[:len(set)-1])
			f.restart(sum)
			f.flushKiB(4) // Its change set is shorter than the torn one.
			check(t, f.Close())
			f.restart(sum)
		})
	}
}

// A change set of full length with a wrong checksum is damage, not a torn tail.
func TestManifestWithWrongChecksum(t *testing.T) {
	for name, deletions := range map[string]int{"first": 0, "rewritten": rewriteDeletions + 1} {
		t.Run(name, func(t *testing.T) {
			f := open(t, t.TempDir())
			sum := f.checkpoint()
			f.flushKiB(4)
			check(t, f.editManifest(churn(deletions)...))
			f.flushKiB(4)
			check(t, f.Close())
			b := readManifest(t, f.conf.Dir)
			b[len(b)-1] ^= 1
			writeManifest(t, f.conf.Dir, b)
			if err := verify(f.conf.Dir, sum); !errors.Is(err, fault.ErrDamaged) {
				t.Errorf("Verify: %v", err)
			}
			f.expectDamagedAtOpen("checksum")
		})
	}
}

// The MANIFEST may be rewritten after a checkpoint. That is no damage.
func TestRewrittenManifest(t *testing.T) {
	f := open(t, t.TempDir())
	dir := f.conf.Dir
	f.flushKiB(4)
	f.compactL0Into(f.bottom())
	f.plain.Store(true)
	f.flushKiB(4)
	sum := f.checkpoint()
	check(t, f.editManifest(churn(rewriteDeletions-f.manifest.deletions)...))
	if sum.rewrittenAs(readManifest(t, dir)) {
		t.Fatal("the MANIFEST was rewritten early")
	}
	f.reopen(dir) // The count of deletions outlasts a restart.
	check(t, f.editManifest(churn(1)...))
	b := readManifest(t, dir)
	live := encodeSet(t, creation(2, f.bottom(), sstable.Snappy), creation(3, 0, sstable.Plain))
	if want := append([]byte(knownHeader), live...); !bytes.Equal(b, want) || !sum.rewrittenAs(b) {
		t.Fatalf("got %q, want %q", b, want)
	}
	f.flushKiB(4)
	if !bytes.HasPrefix(readManifest(t, dir), b) {
		t.Error("the next change set was not appended")
	}
	check(t, f.Close())
	f.restart(sum)

	for length := range len(b) {
		if sum.check(b[:length]) == nil {
			t.Errorf("the first change set may be cut to %d bytes", length)
		}
	}
	b[7]++
	if !errors.Is(sum.check(b), version.ErrUnknown) {
		t.Errorf("rewritten by a newer Badger: %v", sum.check(b))
	}
}

// A crash leaves the old MANIFEST and part of the new one, or the new one. In
// both cases the inputs and the outputs of the compaction are still there.
// If this fails, Open cuts a damaged MANIFEST and deletes the tables behind the damage.
func TestDamagedHeadIsNoRewrite(t *testing.T) {
	short := append([]byte(knownHeader), encodeSet(t, creation(1, 0, sstable.Plain))...)
	whole := slices.Clone(short)
	for id := range uint64(8) {
		whole = append(whole, encodeSet(t, creation(2+id, 0, sstable.Plain))...)
	}
	sum := sumOf(whole)
	for length := len(short) + 1; length < len(whole); length++ {
		if len(wholeSets(whole[:length])) < length && sum.check(whole[:length]) == nil {
			t.Errorf("a cut to %d bytes passes", length)
		}
	}
	for at := len(short); at < headBytes; at++ {
		flipped := slices.Clone(whole)
		flipped[at] ^= 0x40
		if sum.check(flipped) == nil {
			t.Errorf("a flip in byte %d passes", at)
		}
	}
}

func TestCrashDuringRewrite(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(4)
	f.flushKiB(4)
	sum := f.checkpoint()
	check(t, f.editManifest(churn(rewriteDeletions)...))
	before := files(t, f.conf.Dir)
	f.compactL0Into(f.bottom())
	check(t, f.Close())
	after := files(t, f.conf.Dir)
	old := before[badger.ManifestFilename]
	rewritten := after[badger.ManifestFilename]
	if !sum.rewrittenAs(rewritten) {
		t.Fatal("the MANIFEST was not rewritten")
	}
	temp := badger.ManifestFilename + tempSuffix
	for name, c := range map[string]struct{ left, want map[string][]byte }{
		"created": {map[string][]byte{badger.ManifestFilename: old, temp: nil}, before},
		"torn":    {map[string][]byte{badger.ManifestFilename: old, temp: rewritten[:len(rewritten)-1]}, before},
		"synced":  {map[string][]byte{badger.ManifestFilename: old, temp: rewritten}, before},
		"renamed": {map[string][]byte{badger.ManifestFilename: rewritten}, after},
	} {
		f.conf.Dir = t.TempDir()
		writeFiles(t, f.conf.Dir, before, after, c.left)
		f.restart(sum)
		check(t, f.Close())
		if got := files(t, f.conf.Dir); !maps.EqualFunc(got, c.want, bytes.Equal) {
			t.Errorf("%s: the files are %v", name, slices.Sorted(maps.Keys(got)))
		}
	}
}

// After a failed change of the MANIFEST the tree stops and keeps all tables,
// because a restart may find the change or not.
func TestFailedManifestChange(t *testing.T) {
	faults := map[string]func(f *fixture){
		"append": func(f *fixture) {
			readOnly, err := os.Open(f.manifest.path)
			check(f.t, errors.Join(err, f.manifest.close()))
			f.manifest.file = readOnly
		},
		"rewrite": func(f *fixture) {
			f.manifest.deletions = rewriteDeletions + 1
			check(f.t, os.Mkdir(f.manifest.path+tempSuffix, 0o700))
		},
	}
	changes := map[string]func(f *fixture) error{
		"flush": func(f *fixture) error {
			return f.Flush(f.index+1, memtable.Write{Row: leastRow}, memtable.New(0, 0), nil)
		},
		"compaction": func(f *fixture) error {
			return f.scheduler.runManual(f.t.Context(), func() *compaction { return f.pick(0) })
		},
	}
	for faultName, inject := range faults {
		for changeName, change := range changes {
			t.Run(faultName+" in a "+changeName, func(t *testing.T) {
				f := open(t, t.TempDir())
				f.flushKiB(4)
				sum := f.checkpoint()
				inject(f)
				if err := change(f); err == nil || fault.Unreadable(err) || f.conf.Latch.Err() == nil {
					t.Fatalf("got %v, and the latch has %v", err, f.conf.Latch.Err())
				}
				if err := f.editManifest(deletion(1)); !errors.Is(err, f.conf.Latch.Err()) {
					t.Errorf("the next change: %v", err)
				}
				check(t, f.Close())
				if tables, _ := filepath.Glob(filepath.Join(f.conf.Dir, "*.sst")); len(tables) != 2 {
					t.Errorf("the tables are %v, want the old and the new one", tables)
				}
				f.restart(sum)
			})
		}
	}
}

func TestManifestRefusesTableTwice(t *testing.T) {
	f := open(t, t.TempDir())
	f.flushKiB(4)
	sum := f.checkpoint()
	if f.editManifest(creation(1, 3, sstable.Snappy)) == nil {
		t.Error("a table is listed in two levels")
	}
	check(t, f.Close())
	f.restart(sum)
}
