package txn

import (
	"testing"

	"shardkv/internal/kv"
)

// contend has three nodes take turns on a key, a turn each ms. A node queues again if wants says so.
// It returns the number of turns until the key was free, and those of them in which the queue was draining.
func contend(limit int, wants func(draining bool) bool) (turns, draining int) {
	var table Reservations
	var queue []Owner
	key := kv.Key{Name: "jobs"}
	request := func(num uint64) {
		q := &Query{Owner: Owner{Num: num}, Ops: []Op{{Key: key}}, Lease: minLease}
		table.Request(q, int64(turns), func(bool) {})
		queue = append(queue, q.Owner)
	}
	for num := range uint64(3) {
		request(num + 1)
	}
	for ; len(queue) > 0 && turns < limit; turns++ {
		first := queue[0]
		queue = queue[1:]
		table.Release(first, int64(turns))
		drains := table.Draining(key, int64(turns))
		if drains {
			draining++
		}
		if table.Taken(key, Owner{}) && wants(drains) {
			request(first.Num)
		}
	}
	return turns, draining
}

func TestConvoyOfPlainWritesEnds(t *testing.T) {
	if turns, _ := contend(10_000, func(draining bool) bool { return !draining }); turns > 2*drainEvery {
		t.Errorf("the key was still reserved after %d turns", turns)
	}
}

func TestPlainWritesRarelyWaitForScriptsToDrain(t *testing.T) {
	if turns, draining := contend(10_000, func(bool) bool { return true }); draining == 0 || draining > turns/50 {
		t.Errorf("draining in %d of %d turns", draining, turns)
	}
}

func TestDrainEndsBehindASlowHolder(t *testing.T) {
	var table Reservations
	key := kv.Key{Name: "jobs"}
	for num := range uint64(drainEvery + 1) {
		table.Request(&Query{Owner: Owner{Num: num + 1}, Ops: []Op{{Key: key}}, Lease: minLease}, 0, func(bool) {})
	}
	if !table.Draining(key, maxDrain-1) || table.Draining(key, maxDrain) {
		t.Errorf("the drain does not last %d ms", maxDrain)
	}
}
