package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// damageFile changes a file of a generation in place. Only the blocks that differ
// are written, so the holes of a sparse file stay.
func damageFile(t *testing.T, path string, change func(b []byte) []byte) {
	t.Helper()
	const block = 64 << 10
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	changed := change(slices.Clone(b))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(int64(len(changed))); err != nil {
		t.Fatal(err)
	}
	for at := 0; at < len(changed); at += block {
		part := changed[at:min(at+block, len(changed))]
		if bytes.Equal(part, b[min(at, len(b)):min(at+len(part), len(b))]) {
			continue
		}
		if _, err := f.WriteAt(part, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
}

func flip(at int64) func([]byte) []byte {
	return func(b []byte) []byte { b[at] ^= 0xff; return b }
}

func truncateAt(at int64) func([]byte) []byte { return func(b []byte) []byte { return b[:at] } }

func zeroFrom(at int64) func([]byte) []byte {
	return func(b []byte) []byte { clear(b[at:]); return b }
}

func rowsDir(t *testing.T, dir string) string {
	t.Helper()
	name, err := current(dir)
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

func glob(t *testing.T, dir, pattern string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(names) == 0 {
		t.Fatalf("no %s in %s", pattern, dir)
	}
	return names[0]
}

// TestDamagedFiles: a file that no longer holds what the last checkpoint made
// durable is named at Open; what came after the checkpoint may be lost.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	apply(t, s, 0, 400, every(3))
	flush(t, s)
	apply(t, s, 400, 800, every(3))
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	c, err := readRecord(s.db.Load().dir)
	if err != nil {
		t.Fatal(err)
	}
	manifest := c.Manifest.Length
	apply(t, s, 800, 1000, every(3))
	cases := []struct {
		name, file string
		change     func([]byte) []byte // nil: remove
	}{
		{"manifest cut", manifestName, truncateAt(manifest - 1)},
		{"manifest flipped", manifestName, flip(manifest - 3)},
		{"manifest flipped behind its first change", manifestName, func(b []byte) []byte { b[19] ^= 8; return b }},
		{"manifest cut to its first change", manifestName, truncateAt(16)},
		{"manifest emptied", manifestName, truncateAt(0)},
		{"manifest removed", manifestName, nil},
		{"table cut", "*.sst", func(b []byte) []byte { return b[:len(b)-1] }},
		{"table index flipped", "*.sst", func(b []byte) []byte { b[len(b)-40] ^= 1; return b }},
		{"table emptied", "*.sst", truncateAt(0)},
		{"table removed", "*.sst", nil},
		{"checkpoint flipped", recordFile, flip(9)},
		{"checkpoint removed", recordFile, nil},
		{"current removed", "../" + currentFile, nil},
		{"current zeroed", "../" + currentFile, zeroFrom(0)},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			dir := crash(t, s)
			rows := rowsDir(t, dir)
			path := glob(t, rows, c.file)
			if c.change == nil {
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
			} else {
				damageFile(t, path, c.change)
			}
			got, err := Open(config(dir))
			if err == nil {
				got.Close()
			}
			if !errors.Is(err, ErrDamaged) {
				t.Fatalf("open: %v, want ErrDamaged", err)
			}
			if !strings.Contains(err.Error(), dir) {
				t.Errorf("the error names no file: %v", err)
			}
		})
	}
}

// damagedBlock returns a store of which one block of a table is damaged, and a
// row that stands in it.
func damagedBlock(t *testing.T) (s *Store, row []byte) {
	t.Helper()
	s = open(t, t.TempDir())
	for i := range uint64(300) {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "r%03d", i), noise(i, 200))
		if err := b.Commit(testMeta(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	dir := crash(t, s)
	damageFile(t, glob(t, rowsDir(t, dir), "*.sst"), flip(5000))
	return open(t, dir), []byte("r025") // the second block has about r018 to r035
}

// TestDamagedBlock: Badger answers "not found" for a row in a damaged block. We
// never do, by whatever way the block is met.
func TestDamagedBlock(t *testing.T) {
	t.Parallel()
	for name, meet := range map[string]func(t *testing.T, s *Store, row []byte) error{
		"get": func(t *testing.T, s *Store, row []byte) error {
			v := s.View()
			defer v.Close()
			if _, ok := v.Get(row); ok {
				t.Error("found")
			}
			return v.Err()
		},
		"scan": func(t *testing.T, s *Store, _ []byte) error {
			v := s.View()
			defer v.Close()
			v.Scan(nil, nil, func(_, _ []byte) bool { return true })
			return v.Err()
		},
		"batch": func(t *testing.T, s *Store, row []byte) error {
			b := s.Begin()
			b.Get(row)
			return b.Commit(testMeta(3001))
		},
		"export":  func(t *testing.T, s *Store, row []byte) error { _, err := s.Export(new(snapshotBuffer)); return err },
		"scrub":   func(t *testing.T, s *Store, row []byte) error { return s.scrubOnce(t.Context(), math.MaxInt64) },
		"reclaim": func(t *testing.T, s *Store, row []byte) error { return s.db.Load().compact(t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			s, row := damagedBlock(t)
			if err := meet(t, s, row); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), ".sst") {
				t.Fatalf("got %v, want ErrDamaged and the table's name", err)
			}
			<-s.db.Load().latch.Done()
			v := s.View()
			if _, ok := v.Get(testRow(0)); ok || !errors.Is(v.Err(), ErrDamaged) {
				t.Fatalf("a damaged store answers: %v", v.Err())
			}
			if err := s.Begin().Commit(testMeta(3001)); !errors.Is(err, ErrDamaged) {
				t.Fatalf("a damaged store takes a batch: %v", err)
			}
			if _, err := s.Checkpoint(); !errors.Is(err, ErrDamaged) {
				t.Fatalf("a damaged store checkpoints: %v", err)
			}
		})
	}
}

// TestDamageMended: a store that failed is whole again after Install; and one
// store's damage does not end another's.
func TestDamageMended(t *testing.T) {
	t.Parallel()
	s, row := damagedBlock(t)
	other := open(t, t.TempDir())
	apply(t, other, 0, 3100, every(10))
	v := s.View()
	v.Get(row)
	v.Close()
	if s.Err() == nil || other.Err() != nil {
		t.Fatalf("damaged: %v, other: %v", s.Err(), other.Err())
	}
	if err := s.Install(exported(t, other)); err != nil {
		t.Fatal(err)
	}
	expect(t, s, 3100)
	s = reopen(t, s)
	expect(t, s, 3100)
}
