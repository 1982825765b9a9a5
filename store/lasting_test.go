package store

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"weak"

	"shardkv/internal/tooling/testsize"
)

// expectChanges compares ChangedSince with scans of both views.
func expectChanges(t *testing.T, older, newer *View) {
	t.Helper()
	written := map[string]bool{}
	for i := older.Index() + 1; i <= newer.Index(); i++ {
		for _, w := range entryWrites(i) {
			written[string(w.Row)] = true
		}
	}
	replayed := older.Index() < newer.db.replayTo // The tables have versions from before the crash.
	rows := rowsOf(t, older)
	newer.ChangedSince(older)(nil, nil, func(row, value []byte, exists bool) bool {
		if !written[string(row)] && !replayed {
			t.Errorf("%s was not written from %d to %d", row, older.Index(), newer.Index())
		}
		delete(rows, string(row))
		if exists {
			rows[string(row)] = string(value)
		}
		return true
	})
	if !maps.Equal(rows, rowsOf(t, newer)) {
		t.Fatalf("changes from %d to %d are missing", older.Index(), newer.Index())
	}
}

func expectLasting(t *testing.T, v *View) {
	t.Helper()
	want := model(v.Index())
	if !maps.Equal(rowsOf(t, v), want) {
		t.Fatalf("the view at %d has changed", v.Index())
	}
	for n := range testRows {
		if value, _ := v.Get(testRow(n)); string(value) != want[string(testRow(n))] {
			t.Fatalf("row %d at %d is %q", n, v.Index(), value)
		}
	}
}

func TestLastingViewsAndTheirChanges(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	dir := t.TempDir()
	for range testsize.Pick(2, 3) {
		s := open(t, dir)
		var views []*View
		for step := range 30 {
			from := s.Meta().Index
			apply(t, s, from, from+1+r.Uint64N(50), every(1+r.Uint64N(5)))
			if r.IntN(3) > 0 {
				views = append(views, s.Lasting())
			}
			if len(views) > 3 {
				i := r.IntN(len(views))
				views[i].Close()
				views = slices.Delete(views, i, i+1)
			}
			if choice := r.IntN(5); choice == 0 && step < 20 { // The last steps are replayed.
				check(t, s.db.Load().compact(t.Context()))
			} else if choice <= 1 {
				flush(t, s)
			}
			for i, v := range views {
				expectLasting(t, v)
				for _, older := range views[:i] {
					expectChanges(t, older, v)
				}
			}
		}
		dir = crash(t, s)
		for _, v := range views {
			v.Close()
		}
		check(t, s.Close())
	}
}

// If this fails, a stalled `backup follow` fills the disk or the memory.
func TestLastingViewHoldsOneCopy(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	defer s.Close()
	const rows, size = 100, 1000
	// A round overwrites the same rows, and replaces those of a queue.
	round := func(n int) {
		b := s.Begin()
		for i := range rows {
			b.Put(testRow(i), noise(uint64(n*rows+i), size))
			b.Put(append(numberedRow(n*rows+i), noise(1, size)...), nil)
			b.Delete(append(numberedRow((n-1)*rows+i), noise(1, size)...))
		}
		check(t, b.Commit(testMeta(uint64(n))))
	}
	round(1)
	flush(t, s)
	once, _ := s.TableBytes()
	round(2)
	v := s.Lasting()
	defer v.Close()
	memtable := weak.Make(s.db.Load().active())
	want := rowsOf(t, v)
	for n := 3; n < 18; n++ {
		round(n)
		flush(t, s)
	}
	check(t, s.db.Load().compact(t.Context()))
	await(t, "tables of twice the size", func() bool {
		stored, _ := s.TableBytes()
		return stored < 5*once/2
	})
	runtime.GC()
	if memtable.Value() != nil {
		t.Error("the view holds a memtable")
	}
	if !maps.Equal(rowsOf(t, v), want) {
		t.Error("the view has changed")
	}
	if cost := v.Cost(); cost.Held != once || cost.Deleted == 0 || cost.Obsolete {
		t.Errorf("the cost of %d bytes is %+v", once, cost)
	}
	v.Close()
	s.db.Load().tree.Wake()
	await(t, "the view's space", func() bool {
		stored, _ := s.TableBytes()
		return stored < 5*once/4
	})
}

func TestInstallEndsComparisons(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	defer s.Close()
	apply(t, s, 0, 10, every(1))
	older := s.Lasting()
	defer older.Close()
	apply(t, s, 10, 20, every(1))
	check(t, s.Install(exported(t, s)))
	newer := s.Lasting()
	defer newer.Close()
	if newer.Follows(older) || !older.Cost().Obsolete {
		t.Error("a view of the replaced rows is still in use")
	}
	expectLasting(t, older)
}

// The damaged block shows whether an older table is read.
func TestChangesSkipOlderTables(t *testing.T) {
	t.Parallel()
	s, _ := damagedBlock(t)
	defer s.Close()
	older := s.Lasting()
	defer older.Close()
	b := s.Begin()
	b.Put([]byte("new"), nil)
	check(t, b.Commit(testMeta(older.Index()+1)))
	newer := s.Lasting()
	defer newer.Close()
	changed := 0
	newer.ChangedSince(older)(nil, nil, func(_, _ []byte, _ bool) bool {
		changed++
		return true
	})
	if changed != 1 || newer.Err() != nil {
		t.Errorf("%d rows have changed: %v", changed, newer.Err())
	}
}

// TableBytes returns the size of the tables in use, and what it would be without
// compression. Unlike Size it does not ask the file system.
func (s *Store) TableBytes() (stored, data int64) { return s.db.Load().tree.Bytes() }
