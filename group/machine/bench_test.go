package machine_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/store"
)

// noRows counts what an entry asks of the store and keeps nothing.
type noRows struct{ gets, scans, puts int }

func (n *noRows) Get([]byte) ([]byte, bool)                               { n.gets++; return nil, false }
func (n *noRows) Scan(_, _ []byte, _ func(_, _ []byte) bool)              { n.scans++ }
func (n *noRows) ScanRange(_, _ []byte, _ bool, _ func(_, _ []byte) bool) { n.scans++ }
func (n *noRows) Put(_, _ []byte)                                         { n.puts++ }
func (n *noRows) Delete([]byte)                                           {}
func oneGroup() *machine.Machine {
	c := shard.Empty(scenarioShards)
	c.Num, c.Owners, c.Groups[1] = 1, []shard.GID{1, 1, 1, 1}, shard.Group{Epoch: 1}
	m := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(scenarioShards)})
	m.Step(&noRows{}, machine.EncodeConfigs(1, c))
	return m
}

func setEntry(batches, commands int, seq uint64) []byte {
	var raw [][]byte
	value := make([]byte, 256)
	for i := range batches {
		b := machine.Batch{Lane: shard.Lane{Origin: 1, Num: uint32(i)}, Seq: seq, Shard: 0, Stamp: 1}
		for j := range commands {
			c, _ := kv.Parse([][]byte{[]byte("set"), key(fmt.Sprintf("s0.key%d", j)), value})
			b.Commands = append(b.Commands, c)
		}
		raw = append(raw, b.Append(nil))
	}
	return machine.EncodeBatches(1, raw)
}

// A blind SET must not read: a read would cost each replica more than all the
// rest of the command.
func TestBlindSetReadsNothing(t *testing.T) {
	m, rows := oneGroup(), &noRows{}
	m.Step(rows, setEntry(4, 8, 1))
	if rows.gets != 0 || rows.scans != 0 {
		t.Errorf("%d gets and %d scans for blind sets", rows.gets, rows.scans)
	}
	if want := 4*8 + 4; rows.puts != want { // a row per key, one per batch
		t.Errorf("%d puts, want %d", rows.puts, want)
	}
	if n := testing.AllocsPerRun(100, func() { m.Step(rows, setEntry(1, 1, 1)) }) -
		testing.AllocsPerRun(100, func() { setEntry(1, 1, 1) }); n > 8 {
		t.Errorf("%.0f allocations for a retried batch of one command", n)
	}
}

// The dedup table outlives the rows of its batches by far, which share memory: it
// must not hold on to them.
func TestTableHoldsNoRows(t *testing.T) {
	heap := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc
	}
	m, rows, before := oneGroup(), &noRows{}, heap()
	for lane := range 10_000 {
		c := kv.Command{Op: kv.OpSet, Args: [][]byte{key("s0.key"), make([]byte, 1024)}}
		b := machine.Batch{Lane: shard.Lane{Origin: 1, Num: uint32(lane)}, Seq: 1, Stamp: 1, Commands: []kv.Command{c}}
		m.Step(rows, machine.EncodeBatches(1, [][]byte{b.Append(nil)}))
	}
	if grown := int64(heap() - before); grown > 5<<20 {
		t.Errorf("10,000 lanes hold %d KiB", grown>>10)
	}
	runtime.KeepAlive(m)
}

func BenchmarkStep(b *testing.B) {
	for _, size := range []struct{ batches, commands int }{{1, 1}, {64, 1}, {16, 16}} {
		b.Run(fmt.Sprintf("batches=%d/commands=%d", size.batches, size.commands), func(b *testing.B) {
			m, rows := oneGroup(), &noRows{}
			entries := make([][]byte, 64)
			for i := range entries {
				entries[i] = setEntry(size.batches, size.commands, uint64(i+1))
			}
			b.ReportAllocs()
			b.ResetTimer()
			for i := range b.N {
				if i%len(entries) == 0 {
					m = oneGroup()
				}
				m.Step(rows, entries[i%len(entries)])
				m.Publish()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*size.batches*size.commands), "ns/command")
		})
	}
}

// busyEntries makes entries as three groups of 256 shards see them under a load
// of single SETs: 20 lanes in each, which write to any of 85 shards.
func busyEntries(n int) [][]byte {
	const shards, lanes, keys = 256, 48, 33_000
	var own [][]byte
	for i := 0; len(own) < keys; i++ {
		if k := fmt.Appendf(nil, "key:%010d", i); shard.Of(k, shards) < shards/3 {
			own = append(own, k)
		}
	}
	r, value, seq := rand.New(rand.NewPCG(1, 2)), make([]byte, 256), map[[2]int]uint64{}
	entries := make([][]byte, n)
	for i := range entries {
		var raw [][]byte
		for range 20 {
			k, lane := own[r.IntN(keys)], r.IntN(lanes)
			s := shard.Of(k, shards)
			seq[[2]int{lane, int(s)}]++
			b := machine.Batch{Lane: shard.Lane{Origin: 1, Num: uint32(lane)}, Seq: seq[[2]int{lane, int(s)}], Shard: s, Stamp: int64(i)}
			b.Commands = []kv.Command{{Op: kv.OpSet, Args: [][]byte{k, value}}}
			raw = append(raw, b.Append(nil))
		}
		entries[i] = machine.EncodeBatches(int64(i), raw)
	}
	return entries
}

// BenchmarkApply is what a replica does with an entry, with its store: op is one
// SET. A checkpoint comes after 20,000 of them; "apply" leaves it out.
func BenchmarkApply(b *testing.B) {
	entries := busyEntries(5000)
	for _, part := range []string{"apply", "all"} {
		b.Run(part, func(b *testing.B) {
			var m *machine.Machine
			var s *store.Store
			index := uint64(0)
			commit := func(entry []byte) {
				batch := s.Begin()
				m.Step(batch, entry)
				index++
				if err := batch.Commit(store.Meta{Index: index}); err != nil {
					b.Fatal(err)
				}
				m.Publish()
			}
			begin := func() {
				c := shard.Empty(256)
				c.Num, c.Groups[1] = 1, shard.Group{Epoch: 1}
				for i := range c.Owners {
					c.Owners[i] = 1
				}
				m = machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(256)})
				commit(machine.EncodeConfigs(0, c))
			}
			var err error
			if s, err = store.Open(store.Config{Dir: b.TempDir()}); err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += 20 {
				n := i / 20 % len(entries)
				if n%1000 == 0 {
					if part == "apply" {
						b.StopTimer()
					}
					if n == 0 {
						begin()
					}
					if _, err := s.Checkpoint(); err != nil {
						b.Fatal(err)
					}
					b.StartTimer()
				}
				commit(entries[n])
			}
		})
	}
}
