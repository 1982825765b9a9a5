package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/store/memtable"
)

// deadAndLive writes so many rows that begin with "dead", of 256 KiB, and as many that begin
// with "live", and brings them into a table.
func deadAndLive(t *testing.T, s *Store, rows uint64, live int) {
	t.Helper()
	for i := range rows {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "dead%03d", i), noise(i, 256<<10))
		b.Put(fmt.Appendf(nil, "live%03d", i), noise(i, live))
		if err := b.Commit(testMeta(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	flush(t, s)
}

// TestReclaim: the bytes of deleted rows come back to the file system, and
// readers do not wait for it.
func TestReclaim(t *testing.T) {
	s := open(t, t.TempDir())
	const rows = 160
	deadAndLive(t, s, rows, 1<<10)
	before := s.Size()
	var from []byte
	for total := 0; ; {
		n, next, err := s.DeletePrefixes([][]byte{[]byte("dead")}, from, 50)
		if err != nil {
			t.Fatal(err)
		}
		if total, from = total+n, next; next == nil {
			if total != rows {
				t.Fatalf("%d rows deleted of %d", total, rows)
			}
			break
		}
	}
	if s.Size() < before {
		t.Fatal("deletes alone gave bytes back: nothing is tested")
	}
	var slowest atomic.Int64
	stop := make(chan struct{})
	var readers sync.WaitGroup
	readers.Go(func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				return
			default:
			}
			start := time.Now()
			v := s.View()
			if _, ok := v.Get(fmt.Appendf(nil, "live%03d", n%rows)); !ok {
				t.Errorf("live row lost: %v", v.Err())
			}
			v.Close()
			slowest.Store(max(slowest.Load(), int64(time.Since(start))))
		}
	})
	if err := s.Reclaim(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	close(stop)
	readers.Wait()
	t.Logf("slowest read meanwhile %v", time.Duration(slowest.Load()))
	await(t, "the files shrink", func() bool { return s.Size() < before/2 })
	t.Logf("%d MiB before, %d MiB after", before>>20, s.Size()>>20)
	v := s.View()
	defer v.Close()
	n := 0
	v.Scan(nil, nil, func(_, _ []byte) bool { n++; return true })
	if n != rows {
		t.Errorf("%d rows left, want %d", n, rows)
	}
}

// If this fails, the deletions of a large shard take more memory than was said.
func TestDeletionsInMemory(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	const rows = MinMemTable / memtable.RowOverhead
	for i := uint64(0); i < rows; i += 1000 {
		b := s.Begin()
		for j := i; j < i+1000; j++ {
			b.Put(fmt.Appendf(nil, "dead%07d", j), nil)
		}
		if err := b.Commit(testMeta(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	flush(t, s)
	most := int64(0)
	for from := []byte("dead"); from != nil; {
		var err error
		if _, from, err = s.DeletePrefixes([][]byte{[]byte("dead")}, from, 1000); err != nil {
			t.Fatal(err)
		}
		most = max(most, s.db.Load().active().Size())
	}
	if most < MinMemTable/2 || most > MinMemTable {
		t.Errorf("deletions took up to %d bytes, want at most %d", most, MinMemTable)
	}
}

// TestReclaimUnderView: what a view still sees while the tables are merged goes once it
// is closed, though no other row of that range comes by.
func TestReclaimUnderView(t *testing.T) {
	s := open(t, t.TempDir())
	const rows = 160
	deadAndLive(t, s, rows, 64<<10)
	before, v := s.Size(), s.View()
	defer v.Close()
	if err := s.Begin().Commit(testMeta(rows + 1)); err != nil {
		t.Fatal(err)
	}
	if n, _, err := s.DeletePrefixes([][]byte{[]byte("dead")}, nil, 2*rows); n != rows || err != nil {
		t.Fatal(n, err)
	}
	if err := s.Reclaim(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if n := len(rowsOf(t, v)); n != 2*rows || s.Size() < before*9/10 { // the compaction itself saves a little
		t.Fatalf("the view has %d rows, and the files %d MiB of %d", n, s.Size()>>20, before>>20)
	}
	v.Close()
	s.db.Load().tree.Wake() // it looks by itself every few seconds
	await(t, "the files shrink", func() bool { return s.Size() < before/2 })
	after := s.View()
	defer after.Close()
	if n := len(rowsOf(t, after)); n != rows {
		t.Errorf("%d rows left, want %d", n, rows)
	}
}

// TestDeletePrefixes: the rows of many prefixes go, as many at a time as asked
// for, and no others.
func TestDeletePrefixes(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	for half := range uint64(2) {
		b := s.Begin()
		for i := half; i < 1000; i += 2 {
			b.Put(fmt.Appendf(nil, "r%03d", i), []byte("row"))
		}
		if err := b.Commit(testMeta(half + 1)); err != nil {
			t.Fatal(err)
		}
		if half == 0 {
			flush(t, s)
		}
	}
	var prefixes [][]byte
	for i := 100; i < 200; i += 2 { // r1x0, r1x2 …: a row each
		prefixes = append(prefixes, fmt.Appendf(nil, "r%03d", i))
	}
	prefixes = append(prefixes, []byte("r3"), []byte("r31"), []byte("r99"), []byte("rest"))
	const dead, most = 50 + 100 + 10, 30
	if _, _, err := s.DeletePrefixes([][]byte{[]byte("r2"), []byte("r1")}, nil, most); err == nil {
		t.Error("prefixes out of order are taken")
	}
	total, calls := 0, 0
	for from := []byte("r102"); from != nil; calls++ { // r100 lies below
		n, next, err := s.DeletePrefixes(prefixes, from, most)
		if err != nil || n > most {
			t.Fatalf("%d rows deleted at once: %v", n, err)
		}
		total, from = total+n, next
	}
	if total != dead-1 || calls != (dead-1+most-1)/most {
		t.Errorf("%d rows deleted in %d calls", total, calls)
	}
	if n, next, err := s.DeletePrefixes(prefixes, nil, most); n != 1 || next != nil || err != nil {
		t.Errorf("the one below: %d rows deleted, next %q, %v", n, next, err)
	}
	v := s.View()
	defer v.Close()
	rows := rowsOf(t, v)
	if len(rows) != 1000-dead {
		t.Errorf("%d rows are left", len(rows))
	}
	for row := range rows {
		if slices.ContainsFunc(prefixes, func(p []byte) bool { return bytes.HasPrefix([]byte(row), p) }) {
			t.Errorf("%s is left", row)
		}
	}
}

// TestDeletePrefixesBesideWriter: rows of a dead prefix go while the writer goes
// on, at indexes that it has used already, and none of its rows is lost.
func TestDeletePrefixesBesideWriter(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	b := s.Begin()
	for i := range 3000 {
		b.Put(fmt.Appendf(nil, "x%05d", i), []byte("dead"))
	}
	if err := b.Commit(testMeta(1)); err != nil { // the same version as the first deletes
		t.Fatal(err)
	}
	deleted := make(chan int)
	go func() {
		total := 0
		for {
			n, next, err := s.DeletePrefixes([][]byte{[]byte("x")}, nil, 40)
			if err != nil {
				t.Error(err)
			}
			if total += n; next == nil {
				deleted <- total
				return
			}
		}
	}()
	for i := uint64(1); i < 1000; i++ {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "y%05d", i), noise(i, 20))
		if err := b.Commit(testMeta(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	if n := <-deleted; n != 3000 {
		t.Errorf("%d rows deleted", n)
	}
	check := func(s *Store) {
		v := s.View()
		defer v.Close()
		counts := map[byte]int{}
		v.Scan(nil, nil, func(row, _ []byte) bool { counts[row[0]]++; return true })
		if counts['x'] != 0 || counts['y'] != 999 || s.Meta().Index != 1000 {
			t.Errorf("rows %v at index %d", counts, s.Meta().Index)
		}
	}
	check(s)
	check(reopen(t, s))
}

// If this fails, a kill between the deletion of a shard and its compactions leaves its bytes for ever;
// or each start compactions again.
func TestReclaimAfterCrash(t *testing.T) {
	s := open(t, t.TempDir())
	const rows = 140
	deadAndLive(t, s, rows, 1)
	if n, _, err := s.DeletePrefixes([][]byte{[]byte("dead")}, nil, 2*rows); n != rows || err != nil {
		t.Fatal(n, err)
	}
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	s = open(t, crash(t, s))
	before := s.Size()
	if err := s.Reclaim(t.Context(), false); err != nil || s.Size() > before/2 {
		t.Errorf("%d MiB of %d are left, %v", s.Size()>>20, before>>20, err)
	}
	if owed := reopen(t, s).db.Load().owed.Load(); owed != 0 {
		t.Errorf("%d bytes are still owed", owed)
	}
}

// If this fails, what clients delete stays on the disk for as long as little is written, a
// group that is short of space for good; or a few deletions write a whole store again.
func TestReclaimErased(t *testing.T) {
	const rows, live = 130, 800 << 10 // the dead ones are 32.5 MiB, just under a quarter
	dir := t.TempDir()
	s := open(t, dir)
	deadAndLive(t, s, rows, live)
	erase := func(kind string, from, to int) {
		b := s.Begin()
		for i := from; i < to; i++ {
			b.Delete(fmt.Appendf(nil, "%s%03d", kind, i))
		}
		if err := errors.Join(b.Commit(testMeta(s.Meta().Index+1)), s.Close()); err != nil {
			t.Fatal(err)
		}
		s = open(t, dir) // a restart forgets nothing
	}
	reclaim := func(what string, short, want bool) {
		before := s.Size()
		if err := s.Reclaim(t.Context(), short); err != nil {
			t.Fatal(err)
		}
		if after := s.Size(); (after < before-8<<20) != want {
			t.Errorf("%s: %d MiB before, %d after", what, before>>20, after>>20)
		}
	}
	erase("dead", 0, rows/2)
	reclaim("too little", true, false)
	erase("dead", rows/2, rows)
	reclaim("a small share", false, false)
	reclaim("a small share of a short disk", true, true)
	erase("live", 0, rows)
	reclaim("all of the store", false, true)
}

// If this fails, a queue or a cache has its store written again and again for rows that take no
// space any more: they never got into a table, or a compaction has dropped them.
func TestErasedIsWhatTablesHold(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	db := s.db.Load()
	commit := func(change func(b *Batch)) {
		b := s.Begin()
		change(b)
		if err := b.Commit(testMeta(s.Meta().Index + 1)); err != nil {
			t.Fatal(err)
		}
	}
	row := memtable.Write{Row: []byte("row"), Value: noise(1, 1000)}
	put, erase := func(b *Batch) { b.Put(row.Row, row.Value) }, func(b *Batch) { b.Delete(row.Row) }
	commit(func(b *Batch) {
		put(b)
		b.DeleteSized(row.Row, int64(len(row.Value)))
	})
	commit(put)
	if commit(erase); db.erased.Load() != 0 {
		t.Errorf("%d bytes for a row of a batch or a memtable", db.erased.Load())
	}
	commit(put)
	flush(t, s)
	commit(put) // as EXPIRE does
	commit(erase)
	if commit(erase); db.erased.Load() != row.Size() {
		t.Errorf("%d bytes for a row of %d in a table", db.erased.Load(), row.Size())
	}
	if err := db.compact(t.Context()); err != nil || db.erased.Load() != 0 {
		t.Errorf("%d bytes after a compaction: %v", db.erased.Load(), err)
	}
}

// The rows are deleted while they are still in memory, so only their tombstones reach the tables.
func TestReclaimAfterABurstOfDeletions(t *testing.T) {
	s := open(t, t.TempDir())
	for i := range 100 {
		b := s.Begin()
		for j := range 100 {
			b.Delete(fmt.Appendf(nil, "row%05d%01000d", 100*i+j, 0))
		}
		check(t, b.Commit(Meta{Index: s.Meta().Index + 1}))
	}
	flush(t, s)
	data := func() int64 {
		_, bytes := s.db.Load().tree.Bytes()
		return bytes
	}
	before := data()
	check(t, s.Reclaim(t.Context(), false))
	if data() < before {
		t.Fatal("it has compacted while deletions were going on")
	}
	check(t, s.Reclaim(t.Context(), false))
	if data() > before/10 {
		t.Errorf("the tables hold %d bytes, before %d", data(), before)
	}
}
