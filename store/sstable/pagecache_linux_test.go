//go:build root

package sstable

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/memtable"
)

const coldRows = 40_000

func coldRow(n int) []byte { return fmt.Appendf(nil, "r%06d", n) }

// diskBytes returns how much the process asks of the disk during fn.
func diskBytes(t *testing.T, fn func()) int64 {
	var before, after unix.Rusage
	storetest.Check(t, unix.Getrusage(unix.RUSAGE_SELF, &before))
	fn()
	storetest.Check(t, unix.Getrusage(unix.RUSAGE_SELF, &after))
	return int64(after.Inblock-before.Inblock) * 512
}

// coldTable is a table of 250-byte values that can be evicted from the page cache.
type coldTable struct {
	t       *testing.T
	table   *Table
	catalog Catalog
}

func newColdTable(t *testing.T, codec Codec) coldTable {
	b := NewDir(dirOnDisk(t), 0).NewBuilder(codec, 0, nil)
	for n := range coldRows {
		storetest.Check(t, b.Add(Entry{Key: AppendKey(nil, coldRow(n), 1), Value: storetest.Text(uint64(n), 250)}, false))
	}
	built, err := b.Finish()
	storetest.Check(t, err)
	t.Cleanup(func() { storetest.Check(t, built.DecrRef()) })
	return coldTable{t, built, Catalog{}.Rebuild([][]*Table{{built}})}
}

// dirOnDisk returns a directory whose files can be evicted. /tmp is often in memory.
func dirOnDisk(t *testing.T) string {
	for _, parent := range []string{os.TempDir(), "/var/tmp", "."} {
		dir, err := os.MkdirTemp(parent, "cold")
		if err != nil {
			continue
		}
		t.Cleanup(func() { storetest.Check(t, os.RemoveAll(dir)) })
		if countsReads(t, dir) {
			return dir
		}
	}
	t.Fatal("no directory counts its disk reads; set TMPDIR to one on a disk")
	return ""
}

func countsReads(t *testing.T, dir string) bool {
	f, err := os.CreateTemp(dir, "probe")
	storetest.Check(t, err)
	defer f.Close()
	data := storetest.Text(1, 64<<10)
	_, err = f.Write(data)
	storetest.Check(t, errors.Join(err, f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)))
	return diskBytes(t, func() { f.ReadAt(data, 0) }) > 0
}

// evict drops the blocks, the index and the filter.
func (c coldTable) evict() {
	for i := range scanEnds {
		scanEnds[i].Store(nil)
	}
	storetest.Check(c.t, unix.Madvise(c.table.Data, unix.MADV_DONTNEED))
	storetest.Check(c.t, unix.Fadvise(int(c.table.Fd.Fd()), 0, 0, unix.FADV_DONTNEED))
}

func (c coldTable) get(n int) {
	if _, ok, err := c.catalog.Get(nil, coldRow(n), 1); !ok {
		c.t.Fatalf("row %d: %v", n, err)
	}
}

// scan reads so many rows, beginning next to row from.
func (c coldTable) scan(from, rows int, reverse bool) {
	it := Rows{Bounds: memtable.Bounds{Lo: string(coldRow(from))}, Index: 1}
	if reverse {
		it.Bounds = memtable.Bounds{Lo: "r", Hi: string(coldRow(from)), Reverse: true}
	}
	defer it.Close()
	it.AddRun([]*Table{c.table})
	it.First()
	for range rows {
		if w, err := it.Current(); w.Row == nil {
			c.t.Fatalf("the scan ends early: %v", err)
		}
		it.Next()
	}
}

func TestColdReads(t *testing.T) {
	for _, codec := range codecs {
		t.Run(fmt.Sprint("codec ", codec), func(t *testing.T) {
			c := newColdTable(t, codec)
			c.expectSmallReads("lookup", c.get)
			c.expectSmallReads("short scan", func(n int) { c.scan(n, 5, false) })
			c.expectPrefetch()
			c.expectSmallReads("repeated scan", func(n int) {
				for range 20 {
					c.scan(n, 10, false)
				}
			})
			for _, page := range []int{coldRows / 10, 10} {
				c.expectReadAhead(0, 1, page)
				c.expectReadAhead(coldRows, -1, page)
			}
			c.expectDetection()
		})
	}
}

// The limit holds whether or not the process has noticed that it is cold.
func (c coldTable) expectSmallReads(name string, read func(row int)) {
	const reads, most = 20, 32 << 10
	for _, quiet := range []int64{0, warmSamples} {
		c.evict()
		bytes := diskBytes(c.t, func() {
			for n := range reads {
				quietSamples.Store(quiet)
				read(n * coldRows / reads)
			}
		})
		c.t.Logf("a %s reads %d bytes", name, bytes/reads)
		if bytes/reads > most {
			c.t.Errorf("want at most %d", most)
		}
	}
}

func (c coldTable) expectPrefetch() {
	c.evict()
	for n := 0; n < coldRows; n += 499 {
		c.catalog.Prefetch(nil, coldRow(n), 1)
		if bytes := diskBytes(c.t, func() { c.get(n) }); bytes > 0 {
			c.t.Errorf("row %d: a lookup reads %d bytes after its prefetch", n, bytes)
		}
	}
}

// Having passed a tenth of the table in pages, a scan has already asked for the next tenth.
func (c coldTable) expectReadAhead(from, direction, page int) {
	const rows = coldRows / 10
	c.evict()
	quietSamples.Store(0)
	for passed := 0; passed < rows; passed += page {
		c.scan(from+passed*direction, page, direction < 0)
	}
	r := newReader(c.table)
	raw := r.raw(r.find(FirstKey(coldRow(from+2*rows*direction)), 0, r.count))
	if bytes := diskBytes(c.t, func() { touch(raw) }); bytes > 0 {
		c.t.Errorf("direction %d, pages of %d: %d bytes were not read ahead", direction, page, bytes)
	}
}

func (c coldTable) expectDetection() {
	for n := 0; n < coldRows && Cold(); n++ {
		c.get(0)
	}
	if Cold() {
		c.t.Error("reads from memory count as cold")
	}
	c.evict()
	for n := 0; n < coldRows && !Cold(); n += 10 {
		c.get(n)
	}
	if !Cold() {
		c.t.Error("reads from the disk count as warm")
	}
}

func TestCachedBlockIsNotPrefetched(t *testing.T) {
	c := newColdTable(t, Zstd)
	cache := NewCache(16 << 20)
	row := coldRow(coldRows / 2)
	get := func() {
		_, _, err := c.catalog.Get(cache, row, 1)
		storetest.Check(t, err)
	}
	get()
	c.evict()
	get() // brings back the index and the filter
	if bytes := diskBytes(t, func() { c.catalog.Prefetch(cache, row, 1) }); bytes > 0 {
		t.Errorf("the prefetch reads %d bytes", bytes)
	}
}
