package traffic

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
)

var testOwners = []shard.GID{1, 1, 2, 2}

func newTracker() *Tracker {
	return NewTracker(len(testOwners), true, func() []shard.GID { return testOwners })
}

// pass plays seconds with so many accesses each, and returns the report after them.
func pass(t *Tracker, seconds, accesses int, access func(i int)) report {
	for range seconds {
		for i := range accesses {
			access(i)
		}
		t.rotate(t.intervals[0].start.Add(time.Second))
	}
	return t.report(t.intervals[0].start, true)
}

func TestFivePercentKeyIsNamedAndForgotten(t *testing.T) {
	tr := newTracker()
	r := pass(tr, 4, 100_000, func(i int) {
		if i%20 == 0 {
			tr.Record(3, 7, []byte("hot"), false)
		} else {
			tr.Record(0, 0, strconv.AppendInt(nil, int64(i), 10), true)
		}
	})
	// 40 % is six standard deviations.
	if len(r.Keys) != 1 || r.Keys[0].Key != (key{3, 7, "hot"}) || math.Abs(r.Keys[0].Rates.Reads/5000-1) > 0.4 {
		t.Errorf("keys %v, want only the hot one at about 5000 reads", r.Keys)
	}
	if len(r.Shards) != 2 || r.Shards[0].Counts != (counts{0, 95_000}) || r.Shards[1].Counts != (counts{5000, 0}) {
		t.Errorf("shards %v are not exact", r.Shards)
	}
	if r = pass(tr, window-1, 0, nil); len(r.Keys)+len(r.Shards) > 0 || tr.Record(3, 7, []byte("hot"), false) {
		t.Errorf("after the window: %v %v", r.Keys, r.Shards)
	}
}

func TestWhichReadsAreSpread(t *testing.T) {
	for name, c := range map[string]struct {
		reads, writes, sameGroup, otherGroup int
		want                                 bool
	}{
		"hot":                 {300, 10, 300, 0, true},
		"hot in its group":    {300, 0, 0, 1700, true},
		"one among many":      {300, 0, 1700, 0, false},
		"turned off":          {300, 0, 0, 0, false},
		"slow":                {100, 0, 0, 0, false},
		"written about alike": {300, 200, 0, 0, false},
	} {
		tr := newTracker()
		tr.spread = name != "turned off"
		record := func(n int, id shard.ID, name string, write bool) {
			for range n {
				tr.Record(id, 0, []byte(name), write)
			}
		}
		record(c.reads, 0, "", false)
		record(c.writes, 0, "", true)
		record(c.sameGroup, 1, "a", false)
		record(c.otherGroup, 2, "b", false)
		pass(tr, 1, 0, nil)
		if got := tr.Record(0, 0, nil, false); got != c.want {
			t.Errorf("%s: spread %v", name, got)
		}
		if tr.Record(0, 0, nil, true) || tr.Record(0, 1, nil, false) {
			t.Errorf("%s: a write, or a read in another database, is spread", name)
		}
	}
}

func TestBurstOfLongKeysStaysBounded(t *testing.T) {
	tr, cold, hot := newTracker(), make([]byte, 4<<10), []byte(strings.Repeat("h", 32<<10))
	r := pass(tr, 1, 200_000, func(i int) {
		binary.BigEndian.PutUint64(cold, uint64(i))
		if tr.Record(0, 0, cold, false); i%20 == 0 {
			tr.Record(1, 0, hot, false)
		}
	})
	if v := tr.intervals[1]; len(v.keys) > 8*sampleBudget || len(v.names) != len(hot) {
		t.Errorf("%d keys and %d bytes of names are kept", len(v.keys), len(v.names))
	}
	if len(r.Keys) != 1 || r.Keys[0].Key.Name != string(hot) {
		t.Errorf("%d keys are named, want the hot one", len(r.Keys))
	}
}

func TestRecordDoesNotAllocate(t *testing.T) {
	tr, name := newTracker(), []byte("key")
	if n := testing.AllocsPerRun(1000, func() { tr.Record(0, 0, name, false); tr.Observe(1, time.Millisecond) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestHistoryKeepsItsTimeAxis(t *testing.T) {
	tr := newTracker()
	pass(tr, historySeconds+5, 1, func(int) { tr.Record(0, 0, nil, true) })
	tr.rotate(tr.intervals[0].start.Add(10 * time.Second))
	if h := tr.history; len(h) != historySeconds || h[9].Rates.Writes != 0 || h[10].Rates.Writes != 1 {
		t.Errorf("%d points; after a stall of 10 s: %v", len(h), h[:12])
	}
}

func TestLatencyBuckets(t *testing.T) {
	for d := time.Microsecond; d < 30*time.Second; d += d / 7 {
		if i := latencyBucket(d); d.Seconds() < bucketStart(i) || d.Seconds() >= bucketStart(i+1) {
			t.Fatalf("%v is in the bucket from %v to %v", d, bucketStart(i), bucketStart(i+1))
		}
	}
	if latencyBucket(time.Hour) != latencyBuckets-1 {
		t.Error("an hour is not in the last bucket")
	}
}

func BenchmarkRecord(b *testing.B) {
	tr, name := newTracker(), make([]byte, 16)
	for i := uint64(1); b.Loop(); i++ {
		binary.BigEndian.PutUint64(name, i)
		if tr.Record(shard.ID(i%4), 0, name, false); i%100_000 == 0 {
			tr.rotate(tr.intervals[0].start.Add(time.Second))
		}
	}
}
