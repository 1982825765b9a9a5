package machine_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/store"
)

func newCountedShard(t *testing.T) *movingShard {
	s := newMovingShard(t)
	s.groups[0].step(machine.EncodeUpgrade(s.clock, version.V3))
	s.groups[0].step(machine.EncodeCount(s.clock, 0))
	return s
}

func (s *movingShard) flush(db uint8) int64 {
	s.seq++
	reply := s.groups[0].execute(1, s.seq, s.clock, kv.FlushCommand(db, false)).Replies[0].Replies[0]
	for _, w := range s.model.Writes() {
		if w.DB == db && reply.Int == kv.FlushDone {
			s.model.Apply([]kv.Write{{DB: db, Key: w.Key, Delete: true}})
		}
	}
	return reply.Int
}

func (s *movingShard) wantCount(db uint8, want int64) {
	s.t.Helper()
	if n, ok := s.groups[0].machine.Publish().KeyCount(s.groups[0].rows, 0, db); n != want || !ok {
		s.t.Fatalf("database %d counts %d keys (%v), want %d", db, n, ok, want)
	}
}

// The shard moves to a group of cluster version 2 while its flushed rows are being deleted.
func TestFlushDuringMoveLeavesNoRows(t *testing.T) {
	s := newCountedShard(t)
	members := ""
	for i := range 300 {
		members += fmt.Sprintf(" %d m%[1]d", i)
		s.do(0, fmt.Sprintf("set k%d %09000d ex 100000", i, i))
	}
	s.do(0, "zadd ranked"+members)
	s.do(0, "setrange paged 200000 x")
	s.do(2, "set other v")
	turns := 0
	s.move(func() {
		if turns++; turns == 200 && s.flush(0) != kv.FlushDone {
			t.Fatal("the flush was put off")
		} else if turns == 210 {
			s.tick()
		}
	})
	s.wantCount(0, 0)
	s.wantCount(2, 1)
	s.do(0, "exists k1 k2 k3 ranked paged")
	if s.rows("d") == 0 {
		t.Fatal("no flushed row has moved")
	}
	g := s.groups[0]
	h := machine.NewHasher(g.machine.Publish(), 0, 0, machine.Part{})
	if h.Step(g.rows, 1<<30); h.Sums()[0].Keys != 1 {
		t.Errorf("a comparison counts %d keys", h.Sums()[0].Keys)
	}
	for s.tick() {
	}
	for _, kind := range []string{"d", "e", "g", "x"} {
		if n := s.rows(kind); n != 0 {
			t.Errorf("%d rows of kind %s are left", n, kind)
		}
	}
}

// Writes and a move meet the watermark. Then the counting ends for want of requests.
func TestCountingOnDemand(t *testing.T) {
	s := newMovingShard(t)
	for i := range 900 {
		s.do(uint8(i%2), fmt.Sprintf("set k%d %09000d", i, i))
	}
	wants := func() bool { return s.groups[0].machine.Publish().WantsCount(s.groups[0].rows, 0, 900, s.clock) }
	if wants() {
		t.Error("cluster version 2 counts")
	}
	s.groups[0].step(machine.EncodeUpgrade(s.clock, version.V3))
	s.groups[0].step(machine.EncodeCount(s.clock, 0))
	s.move(func() {})
	for i := 0; wants(); i++ {
		for k := range 50 {
			s.do(1, fmt.Sprintf("del k%d", 100*i+2*k+1))
			s.do(1, fmt.Sprintf("set new%d.%d v", i, k))
		}
		s.tick()
	}
	s.do(0, "set k0 again")
	s.do(0, "set short v px 5")
	s.wantCount(0, 451)
	s.wantCount(1, 450)
	s.clock += 6 * 60_000
	s.groups[0].step(machine.EncodeBatches(s.clock, nil))
	if s.wantCount(0, 450); !wants() {
		t.Error("the counting is not renewed")
	}
	s.clock += 6 * 60_000
	s.do(0, "set blind v")
	if _, ok := s.groups[0].machine.Publish().KeyCount(s.groups[0].rows, 0, 0); ok {
		t.Error("the counting goes on")
	}
	for s.groups[0].step(machine.EncodeCount(s.clock, 0)); s.tick(); {
	}
	s.wantCount(0, 451)
}

// A comparison must be able to divide a large shard whose keys have left the first prefix.
func TestPartsDividePrefixes(t *testing.T) {
	s := newCountedShard(t)
	for i := range 500 {
		if s.do(0, fmt.Sprintf("set k%d v", i)); i == 99 {
			s.flush(0)
		} else if i > 99 {
			s.do(5, fmt.Sprintf("set k%d v", i))
		}
	}
	total := 0
	for num := range 4 {
		h := machine.NewHasher(s.groups[0].machine.Publish(), 0, 0, machine.Part{Num: num, Of: 4})
		for done := false; !done; {
			_, done = h.Step(s.groups[0].rows, 500)
		}
		n := h.Sums()[0].Keys
		if total += n; n < 100 || n > 300 {
			t.Errorf("part %d has %d of 800 keys", num, n)
		}
	}
	if total != 800 {
		t.Errorf("the parts have %d of 800 keys", total)
	}
}

func TestSmallFlushLeavesTicksNoWork(t *testing.T) {
	s := newCountedShard(t)
	for i := range 200 {
		s.do(uint8(i/199), fmt.Sprintf("set k%d v ex 1000", i))
	}
	s.flush(1)
	if at, _ := s.groups[0].machine.NextExpiry(); at <= s.clock {
		t.Errorf("a Tick is due at %d", at)
	}
}

// Flushes that outrun the Ticks make room for themselves.
func TestFlushesWithoutTicks(t *testing.T) {
	s, behind := newCountedShard(t), 0
	for round := range 12 {
		for i := range 200 {
			s.do(0, fmt.Sprintf("incr k%d", round+i))
		}
		for s.wantCount(0, 200); s.flush(0) == kv.FlushBehind; behind++ {
			s.wantCount(0, 200)
		}
		s.wantCount(0, 0)
	}
	if behind == 0 {
		t.Error("no flush ran out of prefixes")
	}
}

// A flush gets between transactions that follow each other without a gap.
func TestFlushHoldsBackNewLocks(t *testing.T) {
	s := newCountedShard(t)
	step := func(kind txn.StepKind, seq uint64, db uint8) txn.Verdict {
		b := machine.StepBatch(&txn.Step{
			Kind: kind, ID: txn.ID{Lane: shard.Lane{Origin: 9}, Seq: seq}, Stamp: s.clock, Ops: []txn.Op{{Key: kv.Key{DB: db, Name: "k"}}},
		}, false)
		return txn.Verdict(s.groups[0].step(machine.EncodeBatches(s.clock, [][]byte{b.Append(nil)})).Replies[0].Replies[0].Int)
	}
	step(txn.Prepare, 1, 0)
	got := []any{s.flush(1), s.flush(0), step(txn.Apply, 1, 0), step(txn.Prepare, 2, 0), step(txn.Prepare, 3, 1), s.flush(0), step(txn.Prepare, 4, 0), s.flush(0)}
	s.clock += 1000                                                                 // its client has given up
	got = append(got, step(txn.Prepare, 5, 0), s.flush(0), step(txn.Prepare, 6, 0)) // an old lock is not worth a wait
	want := []any{kv.FlushDone, kv.FlushLocked, txn.OK, txn.Busy, txn.OK, kv.FlushDone, txn.OK, kv.FlushLocked, txn.OK, kv.FlushLocked, txn.OK}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// If this fails, large copies that overlap keep a flush out for ever, or a version 3 log replays differently.
func TestFlushHoldsBackLargeTransactions(t *testing.T) {
	for v, want := range map[version.Cluster][]any{
		version.V3: {kv.FlushLocked, txn.OK, txn.OK, txn.OK, kv.FlushLocked, txn.OK, kv.FlushLocked},
		version.V4: {kv.FlushParts + 1, txn.Busy, txn.OK, txn.OK, kv.FlushParts + 2, txn.Busy, kv.FlushDone},
	} {
		s := newCountedShard(t)
		s.groups[0].step(machine.EncodeUpgrade(s.clock, v))
		send := func(origin uint64, step txn.Step) txn.Verdict {
			step.ID, step.Stamp = txn.ID{Lane: shard.Lane{Origin: origin}, Seq: 1}, s.clock
			if step.Kind == txn.Prepare {
				step.Ops = []txn.Op{{Key: kv.Key{Name: "source"}}}
			}
			entry := machine.EncodeBatches(s.clock, [][]byte{machine.StepBatch(&step, false).Append(nil)})
			return txn.Verdict(s.groups[0].step(entry).Replies[0].Replies[0].Int)
		}
		const large, nextLarge, small, nextSmall = 11, 12, 13, 14
		send(large, txn.Step{Kind: txn.Prepare, Part: 1})
		got := []any{
			s.flush(0),
			send(nextLarge, txn.Step{Kind: txn.Prepare, Part: 1}),
			send(small, txn.Step{Kind: txn.Prepare}),
			send(large, txn.Step{Kind: txn.Prepare, Part: 2}),
			s.flush(0),
		}
		send(large, txn.Step{Kind: txn.Rollback})
		send(small, txn.Step{Kind: txn.Rollback})
		s.clock += 500
		got = append(got, send(nextSmall, txn.Step{Kind: txn.Prepare}), s.flush(0))
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("version %d: got %v, want %v", v, got, want)
		}
	}
}

// BenchmarkCounters applies SETs to a store whose tables hold 200,000 keys, in shards that
// count and in others. An op is one SET.
func BenchmarkCounters(b *testing.B) {
	const stored, perEntry = 200_000, 20
	for _, keys := range []string{"overwrite", "insert"} {
		for _, counting := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/counting=%v", keys, counting), func(b *testing.B) {
				s, err := store.Open(store.Config{Dir: b.TempDir()})
				if err != nil {
					b.Fatal(err)
				}
				defer s.Close()
				m, index, value := oneGroup(), uint64(0), make([]byte, 100)
				commit := func(entry []byte) {
					batch := s.Begin()
					m.Step(batch, entry)
					index++
					if err := batch.Commit(store.Meta{Index: index}); err != nil {
						b.Fatal(err)
					}
					m.Publish()
				}
				set := func(first int, number func(int) int) {
					var raw [][]byte
					for i := range perEntry {
						k := fmt.Appendf(nil, "key:%010d", number(first+i))
						raw = append(raw, machine.Batch{
							Lane: shard.Lane{Origin: 1, Num: uint32(i)}, Seq: index + 1, Shard: shard.Of(k, scenarioShards), Stamp: 1,
							Commands: []kv.Command{{Op: kv.OpSet, Args: [][]byte{k, value}}},
						}.Append(nil))
					}
					commit(machine.EncodeBatches(1, raw))
				}
				commit(machine.EncodeUpgrade(1, version.V3))
				for id := shard.ID(0); counting && id < scenarioShards; id++ {
					commit(machine.EncodeCount(1, id))
				}
				number := func(i int) int { return i }
				for i := 0; i < stored; i += perEntry {
					set(i, number)
				}
				if _, err := s.Checkpoint(); err != nil {
					b.Fatal(err)
				}
				if keys == "overwrite" {
					number = func(int) int { return rand.IntN(stored) }
				}
				b.ResetTimer()
				for i := 0; i < b.N; i += perEntry {
					set(stored+i, number)
				}
			})
		}
	}
}

func TestCountOmitsAKeyThatExpiredUnderALock(t *testing.T) {
	for _, v := range []version.Cluster{version.V3, version.Latest} {
		r := newReplay(t, v)
		for _, line := range []string{"set stays v px 900", "set k v px 10", "count", "prepare persist k", "tick 20", "rollback"} {
			r.do(line)
		}
		if n, ok := r.machine.Publish().KeyCount(r.rows, 0, 0); n != 1 || !ok || r.do("read exists k stays") != "1" {
			t.Errorf("version %d counts %d keys (%t), want 1", v, n, ok)
		}
	}
}
