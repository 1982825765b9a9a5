package store

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestBatchTwin: whatever comes first, writes of a row again and again or reads,
// a batch shows its last write, and so do views once it is committed.
func TestBatchTwin(t *testing.T) {
	t.Parallel()
	s, r, rows := open(t, t.TempDir()), rand.New(rand.NewPCG(8, 1)), map[string]string{}
	row := func() string { return fmt.Sprintf("r%02d", r.IntN(20)) }
	for index := uint64(1); index <= 300; index++ {
		b := s.Begin()
		for range r.IntN(30) {
			switch k := row(); r.IntN(8) {
			case 0:
				if v, ok := b.Get([]byte(k)); string(v) != rows[k] || ok != (rows[k] != "") {
					t.Fatalf("batch %d, row %s: got %q %v, want %q", index, k, v, ok, rows[k])
				}
			case 1:
				var got []string
				b.Scan([]byte("r"), nil, func(row, value []byte) bool {
					got = append(got, string(row))
					return rows[string(row)] == string(value)
				})
				if want := slices.Sorted(maps.Keys(rows)); !slices.Equal(got, want) {
					t.Fatalf("batch %d: got rows %q, want %q", index, got, want)
				}
			case 2, 3:
				b.Delete([]byte(k))
				delete(rows, k)
			default:
				rows[k] = fmt.Sprint(index, r.IntN(100))
				b.Put([]byte(k), []byte(rows[k]))
			}
		}
		if err := b.Commit(testMeta(index)); err != nil {
			t.Fatal(err)
		}
		if r.IntN(20) == 0 {
			flush(t, s)
		}
		v := s.View()
		if got := rowsOf(t, v); !maps.Equal(got, rows) {
			t.Fatalf("after batch %d: got %q, want %q", index, got, rows)
		}
		v.Close()
	}
}

// TestBatchBytes: a row that is read and written in turns, as by many APPENDs,
// counts and is kept once.
func TestBatchBytes(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir()).Begin()
	for range 100 {
		b.Get([]byte("row"))
		b.Put([]byte("row"), make([]byte, 1000))
	}
	if n, size := len(b.own), b.Size(); n > 2 || size > 3000 {
		t.Errorf("%d writes of %d bytes", n, size)
	}
	b.Discard()
}

func TestFailInsideScan(t *testing.T) {
	t.Parallel()
	s, want := open(t, closedStore(t)), errors.New("undecodable")
	v, b := s.View(), s.Begin()
	defer v.Close()
	v.Scan(nil, nil, func(_, _ []byte) bool { v.Fail(want); return false })
	b.Scan(nil, nil, func(_, _ []byte) bool { b.Fail(want); return false })
	b.Delete(testRow(1))
	if err := b.Commit(testMeta(21)); err != want || v.Err() != want {
		t.Errorf("commit: %v, view: %v", err, v.Err())
	}
	expect(t, s, 20)
}
