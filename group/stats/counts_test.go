package stats

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/shard"
)

// If this fails, keys that expire while their shard is being counted stay in status for
// good if nobody writes to it.
func TestCountThatIsOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Counts
		c.begin(2, 7)
		c.set(2, Count{Keys: 3, birth: 7})
		for _, overtaken := range []bool{true, false} {
			if !c.begin(1, 7) {
				t.Fatal("a shard is not counted that was not, or in vain")
			}
			if overtaken {
				c.changed[1].Store(10)
				c.changed[2].Store(9)
				c.MarkChanged(4, 9)
			}
			c.set(1, Count{Keys: 3, birth: 7})
			<-time.After(countAgain)
		}
		if c.begin(1, 7) || c.begin(2, 7) {
			t.Error("a quiet shard is counted again")
		}
	})
}

func TestSmallShardIsRememberedUntilItChanges(t *testing.T) {
	m := SmallShards{Counts: new(Counts)}
	at := Point{Term: 2, Index: 10, Shards: 4}
	m.Counts.changed[1].Store(10)
	m.Put(at, 0, 1, 7, 3)
	m.Put(at, 0, 2, 7, smallShard)
	known := func(at Point, db uint8, s shard.ID, birth uint64) bool {
		keys, ok := m.Get(at, db, s, birth)
		return ok && keys == 3
	}
	later := Point{Term: 2, Index: 20, Shards: 4}
	if !known(later, 0, 1, 7) {
		t.Error("an unchanged shard is forgotten")
	}
	if known(later, 1, 1, 7) || known(later, 0, 1, 8) || known(later, 0, 2, 7) || known(Point{Term: 3, Index: 20}, 0, 1, 7) || known(Point{Term: 2, Index: 9}, 0, 1, 7) {
		t.Error("a count holds for another database, copy, shard, term or an earlier state")
	}
	m.Counts.changed[1].Store(11)
	if known(later, 0, 1, 7) {
		t.Error("a changed shard is remembered")
	}
}

// If this fails, counting large shards takes its share of a core for as long as clients
// write, or their figures stay wrong afterwards.
func TestLargeShardIsCountedOnceQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const small, large = 1, 2
		var c Counts
		for s, keys := range map[shard.ID]int64{small: 100, large: 1_000_000} {
			c.begin(s, 7)
			c.set(s, Count{Keys: keys, birth: 7})
		}
		<-time.After(countAgain)
		c.Mark([]shard.ID{small, large})
		if !c.begin(small, 7) || c.begin(large, 7) {
			t.Error("while both are written to, the small one alone should be counted")
		}
		<-time.After(countAgain)
		if !c.begin(large, 7) {
			t.Error("the large one is not counted though it is quiet")
		}
	})
}
