package store

import (
	"math/rand/v2"
	"testing"
)

// TestOldViews: a view shows its index and nothing else, whatever reaches Badger
// after it was opened.
func TestOldViews(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	r := rand.New(rand.NewPCG(3, 1))
	views := map[uint64]*View{}
	for at := uint64(0); at < 600; {
		end := at + 1 + r.Uint64N(20)
		apply(t, s, at, end, func(uint64) bool { return r.IntN(4) == 0 })
		at = end
		v := s.View()
		views[v.Index()] = v
		switch r.IntN(6) {
		case 0:
			flush(t, s)
		case 1:
			if _, err := s.Checkpoint(); err != nil {
				t.Fatal(err)
			}
		case 2:
			flush(t, s)
		}
	}
	if err := s.db.Load().compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	for index, v := range views {
		want := model(index)
		if got := rowsOf(t, v); sumOf(got) != sumOf(want) {
			t.Errorf("view at %d shows other rows after others reached Badger", index)
		}
		for n := range testRows {
			w, has := want[string(testRow(n))]
			if value, ok := v.Get(testRow(n)); ok != has || string(value) != w {
				t.Errorf("view at %d, row %d: got %q %v, want %q %v", index, n, value, ok, w, has)
			}
		}
		from, seen := testRow(r.IntN(testRows)), 0
		v.Scan([]byte("d"), from, func(row, value []byte) bool {
			if seen++; string(row) < string(from) || want[string(row)] != string(value) {
				t.Errorf("view at %d, scan from %s: got %s = %q, want %q", index, from, row, value, want[string(row)])
			}
			return seen < 5
		})
		v.Close()
	}
}

// TestHold: what was committed after a Hold stays readable index by index, up to
// a limit, and only while it is open.
func TestHold(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	at := uint64(100)
	apply(t, s, 0, at, every(1))
	further := func() {
		t.Helper()
		apply(t, s, at, at+50, every(1))
		at += 50
		if _, err := s.Checkpoint(); err != nil {
			t.Fatal(err)
		}
	}
	readable := func(index uint64) bool {
		t.Helper()
		v, err := s.ViewAt(index)
		if err != nil {
			return false
		}
		defer v.Close()
		if got := rowsOf(t, v); sumOf(got) != sumOf(model(index)) {
			t.Fatalf("view at %d is not the rows of that index", index)
		}
		return true
	}
	plain := s.View()
	further()
	if readable(at - 20) {
		t.Fatal("an index below the checkpoint is readable without a Hold: the next check proves nothing")
	}
	plain.Close()
	hold := s.Hold()
	from := hold.Index()
	for range keptMemtables {
		further()
	}
	for index := from; index <= at; index += 7 {
		if !readable(index) {
			t.Fatalf("index %d is not readable under a Hold at %d", index, from)
		}
	}
	further()
	if readable(from + 1) {
		t.Errorf("more than %d memtables are kept", keptMemtables)
	}
	hold.Close()
	if n := len(s.db.Load().memtables); n != 1 || readable(at-20) {
		t.Errorf("%d memtables are left once the Hold is closed", n)
	}
}

// TestValuesDoNotGrow: a row's reader that appends to a value does not write
// into what the next one reads.
func TestValuesDoNotGrow(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	b := s.Begin()
	b.Put([]byte("a"), append(make([]byte, 0, 64), "value"...))
	if err := b.Commit(testMeta(1)); err != nil {
		t.Fatal(err)
	}
	v := s.View()
	defer v.Close()
	first, _ := v.Get([]byte("a"))
	one := append(first, '1')
	second, _ := v.Get([]byte("a"))
	if two := append(second, '2'); string(one) != "value1" || string(two) != "value2" {
		t.Errorf("got %q and %q", one, two)
	}
}
