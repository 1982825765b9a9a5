package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"shardkv/internal/base/export"
	"shardkv/internal/tooling/storetest"
	"shardkv/store/lsm"
)

func exported(t testing.TB, s *Store) *bytes.Buffer {
	t.Helper()
	var b snapshotBuffer
	if m, err := s.Export(&b); err != nil || m.Index != s.Meta().Index {
		t.Fatal(m, err)
	}
	return &b.Buffer
}

func TestExportInstall(t *testing.T) {
	t.Parallel()
	for _, index := range []uint64{0, 2000} {
		from := open(t, t.TempDir())
		apply(t, from, 0, index, every(9))
		to := open(t, t.TempDir())
		if err := to.Install(exported(t, from)); err != nil {
			t.Fatal(err)
		}
		expect(t, to, index)
		apply(t, to, index, index+50, every(4))
		to = open(t, crash(t, to)) // the install itself is durable
		expect(t, to, index)
		apply(t, to, index, index+60, every(7))
		expect(t, reopen(t, to), index+60)
	}
}

const (
	bulkRows  = 64      // of a batch
	bulkValue = 4 << 10 // bytes
)

// bulk commits so many batches of 256 KiB, whose rows their index alone decides.
func bulk(t *testing.T, s *Store, batches int) {
	t.Helper()
	for range batches {
		index := s.Meta().Index + 1
		b := s.Begin()
		for n := range bulkRows {
			b.Put(bulkRow(index, n), noise(index, bulkValue))
		}
		if err := b.Commit(testMeta(index)); err != nil {
			t.Fatal(err)
		}
	}
}

func bulkRow(index uint64, n int) []byte { return fmt.Appendf(nil, "r%06d.%02d", index, n) }

// expectBulk fails unless the store is at that index and has all rows up to it.
func expectBulk(t *testing.T, s *Store, index uint64) {
	t.Helper()
	v := s.View()
	defer v.Close()
	if v.Index() != index {
		t.Fatalf("at index %d, want %d", v.Index(), index)
	}
	for i := uint64(1); i <= index; i++ {
		want := noise(i, bulkValue)
		for n := range bulkRows {
			if value, ok := v.Get(bulkRow(i, n)); !ok || !bytes.Equal(value, want) {
				t.Fatalf("row %s is lost without a word: %v", bulkRow(i, n), v.Err())
			}
		}
	}
}

// TestInstallNeedsNoCompaction: rows that come in order are written once, into tables
// of the lowest level, none of which is large in memory.
func TestInstallNeedsNoCompaction(t *testing.T) {
	t.Parallel()
	from := open(t, t.TempDir())
	bulk(t, from, 100)
	s := open(t, t.TempDir())
	if err := s.Install(exported(t, from)); err != nil {
		t.Fatal(err)
	}
	copied, err := badger.OpenManaged(storetest.BadgerOptions(rowsDir(t, crash(t, s))))
	check(t, err)
	defer copied.Close()
	tables := copied.Tables()
	for _, info := range tables {
		if info.Level != 6 || info.OnDiskSize > lsm.TableBytes*9/8 {
			t.Errorf("table of %d bytes at level %d", info.OnDiskSize, info.Level)
		}
	}
	if len(tables) < 100*bulkRows*bulkValue/lsm.TableBytes {
		t.Errorf("%d tables", len(tables))
	}
	s = open(t, crash(t, s))
	expectBulk(t, s, 100)
	bulk(t, s, 100) // merged with what was installed
	expectBulk(t, reopen(t, s), 200)
}

// TestCloseDuringInstall: a Close that does not wait for an installation leaves nothing
// open, so that this process can open the store again.
func TestCloseDuringInstall(t *testing.T) {
	t.Parallel()
	from := open(t, t.TempDir())
	apply(t, from, 0, 60, every(10))
	for at, index := range map[string]uint64{"loaded": 10, "durable": 10, "switched": 60} {
		t.Run(at, func(t *testing.T) {
			s := open(t, t.TempDir())
			apply(t, s, 0, 10, every(1))
			s.grace = 10 * time.Millisecond
			s.stage = func(stage string) {
				if stage == at && s.Close() == nil {
					t.Error("Close says that nothing is open")
				}
			}
			if err := s.Install(exported(t, from)); errors.Is(err, ErrClosed) != (index == 10) {
				t.Fatalf("install: %v", err)
			}
			var again *Store
			await(t, "the store opens again", func() (ok bool) {
				var err error
				again, err = Open(config(s.conf.Dir))
				return err == nil
			})
			defer again.Close()
			expect(t, again, index)
		})
	}
}

// TestInstallReplaces: nothing of the old rows is left, also not those of a
// higher index; views opened before see the old ones until closed.
func TestInstallReplaces(t *testing.T) {
	t.Parallel()
	from := open(t, t.TempDir())
	apply(t, from, 0, 100, every(10))
	s := open(t, t.TempDir())
	apply(t, s, 0, 500, every(10))
	b := s.Begin()
	b.Put([]byte("zombie"), []byte("x"))
	if err := b.Commit(testMeta(501)); err != nil {
		t.Fatal(err)
	}
	v := s.View()
	old := s.db.Load().dir
	if err := s.Install(exported(t, from)); err != nil {
		t.Fatal(err)
	}
	expect(t, s, 100)
	if _, ok := v.Get([]byte("zombie")); !ok || v.Err() != nil {
		t.Errorf("a view opened before the install lost a row: %v", v.Err())
	}
	v.Close()
	await(t, "the old directory is removed", func() bool {
		_, err := os.Stat(old)
		return errors.Is(err, os.ErrNotExist)
	})
	expect(t, reopen(t, s), 100)
}

// TestInstallBroken: a stream that is cut or changed anywhere changes nothing.
func TestInstallBroken(t *testing.T) {
	t.Parallel()
	from := open(t, t.TempDir())
	apply(t, from, 0, 60, every(10))
	good := exported(t, from).Bytes()
	s := open(t, t.TempDir())
	apply(t, s, 0, 10, every(1))
	check := func(what string, at int, b []byte) {
		if err := s.Install(bytes.NewReader(b)); err == nil {
			t.Fatalf("%s at byte %d of %d was installed", what, at, len(good))
		}
		names, err := generations(s.conf.Dir)
		if err != nil || len(names) != 1 {
			t.Fatalf("%s: directories %v, %v", what, names, err)
		}
	}
	for at := 0; at < len(good); at += 1 + len(good)/12 {
		check("a cut", at, good[:at])
		b := bytes.Clone(good)
		b[at] ^= 4
		check("a flip", at, b)
	}
	expect(t, s, 10)
}

// TestInstallKilled: killed between two stages, a store holds the old rows or
// the new ones, and no leftovers.
func TestInstallKilled(t *testing.T) {
	t.Parallel()
	from := open(t, t.TempDir())
	apply(t, from, 0, 300, every(10))
	stream := exported(t, from).Bytes()
	for _, c := range []struct {
		stage string
		index uint64
	}{{"rows", 50}, {"loaded", 50}, {"durable", 50}, {"switched", 300}} {
		t.Run(c.stage, func(t *testing.T) {
			s := open(t, t.TempDir())
			apply(t, s, 0, 50, every(10))
			if _, err := s.Checkpoint(); err != nil {
				t.Fatal(err)
			}
			var dir string
			died := make(chan struct{})
			s.stage = func(stage string) {
				if stage == c.stage {
					dir = crash(t, s)
					runtime.Goexit()
				}
			}
			go func() {
				defer close(died)
				_ = s.Install(bytes.NewReader(stream))
			}()
			<-died
			if dir == "" {
				t.Fatal("the stage was not reached")
			}
			if names, _ := generations(dir); len(names) != 2 {
				t.Fatalf("no leftover: %v", names)
			}
			got := open(t, dir)
			expect(t, got, c.index)
			if names, _ := generations(dir); len(names) != 1 {
				t.Errorf("leftovers: %v", names)
			}
			got = reopen(t, got)
			expect(t, got, c.index)
		})
	}
}

// TestCreateKilled: the first start may die before CURRENT is written.
func TestCreateKilled(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	dir := crash(t, s)
	if err := os.Remove(filepath.Join(dir, currentFile)); err != nil {
		t.Fatal(err)
	}
	expect(t, open(t, dir), 0)
}

// snapshotBuffer is an export.Writer in memory.
type snapshotBuffer struct{ bytes.Buffer }

func (*snapshotBuffer) Begin(export.Header) error { return nil }
