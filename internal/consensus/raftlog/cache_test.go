package raftlog

import (
	"runtime"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"
)

// If this fails, replication sends an entry that the log no longer has, or
// memory grows without bound.
func TestCacheAgainstTwin(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := cache{maxEntries: rapid.IntRange(1, 8).Draw(t, "entries"), maxBytes: 2000}
		twin := map[uint64]*raft.Log{} // all the log has
		first, last := uint64(1), uint64(0)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0, 1:
				var logs []*raft.Log
				for range rapid.IntRange(1, 5).Draw(t, "n") {
					last++
					l := &raft.Log{Index: last, Data: make([]byte, rapid.IntRange(0, 900).Draw(t, "size"))}
					twin[last] = l
					logs = append(logs, l)
				}
				c.add(logs)
			case 2:
				hi := rapid.Uint64Range(first-1, last).Draw(t, "prefix to")
				c.remove(first, hi)
				for ; first <= hi; first++ {
					delete(twin, first)
				}
			case 3:
				if last < first {
					continue
				}
				lo := rapid.Uint64Range(first, last).Draw(t, "suffix from")
				c.remove(lo, last)
				for ; last >= lo; last-- {
					delete(twin, last)
				}
			}
			var bytes int64
			held := 0
			for i := uint64(0); i <= last+2; i++ {
				if l := c.get(i); l != nil {
					if twin[i] != l {
						t.Fatalf("entry %d is not what the log has", i)
					}
					bytes += EntrySize(l)
					held++
				}
			}
			if held != len(c.logs) || bytes != c.bytes || held > c.maxEntries || bytes > c.maxBytes {
				t.Fatalf("%d entries of %d bytes, says %d, %d", held, bytes, len(c.logs), c.bytes)
			}
		}
	})
}

// If this fails, the log keeps more behind a checkpoint than it may.
func TestSizes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newSizes(0, 0, 0)
		var sizes []int64
		for range rapid.IntRange(1, 300).Draw(t, "entries") {
			l := &raft.Log{Index: uint64(len(sizes) + 1), Data: make([]byte, rapid.IntRange(0, 64<<10).Draw(t, "size"))}
			w.add([]*raft.Log{l})
			sizes = append(sizes, EntrySize(l))
		}
		maxBytes := int64(rapid.IntRange(1<<20, 8<<20).Draw(t, "bytes"))
		keep := w.Trailing(1000, maxBytes)
		var sum int64
		for i := len(sizes) - 1; i >= 0 && len(sizes)-i <= int(keep); i-- {
			sum += sizes[i]
		}
		if keep > MinTrailing && sum > maxBytes {
			t.Fatalf("%d entries of %d bytes are kept, at most %d", keep, sum, maxBytes)
		}
		cut := uint64(rapid.IntRange(0, len(sizes)).Draw(t, "cut"))
		w.remove(1, cut)
		if int(cut) == len(sizes) {
			sum = 0
		} else {
			sum = 0
			for _, s := range sizes[cut:] {
				sum += s
			}
		}
		if got := w.Total(); got < sum-sampleStep-64<<10 || got > sum+sampleStep+64<<10 {
			t.Fatalf("%d bytes, about %d expected", got, sum)
		}
	})
}

// If this fails, the first checkpoint after a restart drops the whole log of before,
// and a follower that lacks a little of it needs a whole copy.
func TestSizesAfterRestart(t *testing.T) {
	const first, last, size = 1001, 9000, 8 << 10
	w := newSizes(first, last, (last+1-first)*size)
	for _, mib := range []int64{2, 16, 60} {
		want := mib << 20 / size
		if got := int64(w.Trailing(1<<62, mib<<20)); got > want || got < want-sampleStep/size {
			t.Errorf("%d entries for %d MiB, want %d", got, mib, want)
		}
	}
	w.remove(first, 5000)
	if got, want := w.Total(), int64(last-5000)*size; got < want || got > want+sampleStep {
		t.Errorf("%d bytes are left, want %d", got, want)
	}
	if few := newSizes(3, 4, 100<<20); few.Trailing(1<<62, 1) != MinTrailing || few.Total() != 100<<20 {
		t.Errorf("two large entries: %+v", few)
	}
}

// If this fails, a log of large entries takes as much memory as disk.
func TestFullSegmentsHoldNoMemory(t *testing.T) {
	dir := t.TempDir()
	meta, err := checkLog(dir)
	if err != nil {
		t.Fatal(err)
	}
	log, files, err := openLog(dir, Config{SegmentBytes: testSegment, Logger: hclog.NewNullLogger()}, meta)
	if err != nil {
		t.Fatal(err)
	}
	defer files.close()
	defer log.Close()
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const segments = 24
	before := heap()
	for i := uint64(1); i <= segments; i++ {
		store(t, log, i, i, testSegment)
	}
	if grown := heap() - before; grown > segments*testSegment/2 {
		t.Errorf("%d segments hold %d MiB", segments, grown>>20)
	}
}
