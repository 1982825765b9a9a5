package machine_test

import (
	"fmt"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// The counting and a large flush are both unfinished when the shard moves.
func TestHighDatabasesAreCountedFlushedAndMoved(t *testing.T) {
	s := newMovingShard(t)
	for _, g := range s.groups {
		g.step(machine.EncodeUpgrade(s.clock, version.V5))
	}
	first, flushed, late, last := kv.DBOf(16), kv.DBOf(30), kv.DBOf(100), kv.DBOf(254)
	s.do(kv.FunctionDB, "hset functions lib code")
	for i := range 900 {
		s.do([]uint8{first, flushed, last}[i%3], fmt.Sprintf("set k%d %09000d ex 100000", i, i))
	}
	s.groups[0].step(machine.EncodeCount(s.clock, 0))
	turns := 0
	s.move(func() {
		turns++
		if turns == 200 {
			s.flush(flushed)
			s.do(flushed, "rpush after a b")
			s.do(late, "set short v px 5")
			s.do(first, "move k0 100")
		}
	})
	s.clock += 10
	for s.tick() {
	}
	for db, want := range map[uint8]int64{0: 0, first: 299, flushed: 1, late: 1, last: 300, kv.DBOf(17): 0} {
		s.wantCount(db, want)
		s.do(db, "exists k0 k1 k2 k3 after short functions")
	}
	g := s.groups[0]
	if got, want := g.machine.Publish().Databases(g.rows, 0), []uint8{0, first, flushed, late, last}; !slices.Equal(got, want) {
		t.Errorf("the shard lists the databases %v, want %v", got, want)
	}
	var tally machine.Tally
	g.machine.Publish().Count(g.rows, 0, &tally, 1000, 1<<30)
	if used := tally.Used(); len(used) != 4 || used[16].Keys != 299 || used[254].Expiring != 300 {
		t.Errorf("the tally has %v", used)
	}

	s.seq++
	g.execute(1, s.seq, s.clock, kv.FlushCommand(0, true))
	for s.tick() {
	}
	if n := s.rows("k"); n != 1 {
		t.Errorf("FLUSHALL leaves %d keys, and not only the libraries", n)
	}
}
