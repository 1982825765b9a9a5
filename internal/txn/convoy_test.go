package txn

import (
	"strconv"
	"testing"

	"shardkv/internal/kv"
)

// contend has three nodes take turns on some keys, a turn each ms. A node queues again if wants says so.
// It returns the number of turns until all keys were free, and those of them in which the table was draining.
func contend(keys int, wants func(draining bool) bool) (turns, draining int) {
	var table Reservations
	var queue []Owner
	request := func(num uint64) {
		q := &Query{Owner: Owner{Num: num}, Lease: minLease}
		// It shares a key with the request before it, and with the next.
		for _, i := range []int{turns, turns + 1} {
			q.Ops = append(q.Ops, Op{Key: kv.Key{Name: strconv.Itoa(i % keys)}})
		}
		table.Request(q, int64(turns), func(bool) {})
		queue = append(queue, q.Owner)
	}
	for num := range uint64(3) {
		request(num + 1)
	}
	for ; len(queue) > 0 && turns < 10_000; turns++ {
		first := queue[0]
		queue = queue[1:]
		table.Release(first, int64(turns))
		drains := table.Draining(int64(turns))
		if drains {
			draining++
		}
		if table.Len() > 0 && wants(drains) {
			request(first.Num)
		}
	}
	return turns, draining
}

func TestConvoyOfPlainWritesEnds(t *testing.T) {
	for _, keys := range []int{1, 24} {
		if turns, _ := contend(keys, func(draining bool) bool { return !draining }); turns > 2*drainGap {
			t.Errorf("some of %d keys were still reserved after %d turns", keys, turns)
		}
	}
}

func TestPlainWritesRarelyWaitForScriptsToDrain(t *testing.T) {
	if turns, draining := contend(1, func(bool) bool { return true }); draining == 0 || draining > turns/50 {
		t.Errorf("draining in %d of %d turns", draining, turns)
	}
}

func TestDrainEndsBehindASlowHolder(t *testing.T) {
	var table Reservations
	request := func(num uint64) {
		table.Request(&Query{Owner: Owner{Num: num}, Ops: []Op{{Key: kv.Key{Name: "jobs"}}}, Lease: minLease}, drainGap, func(bool) {})
	}
	request(1)
	for range 2 * drainEvery {
		request(2)
		table.Release(Owner{Num: 2}, drainGap)
	}
	if !table.Draining(drainGap+maxDrain-1) || table.Draining(drainGap+maxDrain) {
		t.Errorf("the drain does not last %d ms", maxDrain)
	}
}
