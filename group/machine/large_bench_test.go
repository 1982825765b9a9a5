package machine_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/store"
)

// stored is one shard's machine on a real store.
type stored struct {
	b       *testing.B
	machine *machine.Machine
	store   *store.Store
	index   uint64
}

// newStored has a sorted set z and a list l with a hole, each of n elements.
func newStored(b *testing.B, v version.Cluster, n int) *stored {
	rows, err := store.Open(store.Config{Dir: b.TempDir(), MemTableBytes: 256 << 20, Cache: store.NewCache(64 << 20), Compress: func() bool { return true }})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { rows.Close() })
	s := &stored{b: b, machine: machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)}), store: rows}
	s.commit(machine.EncodeConfigs(0, oneShardConfig(1, 1)))
	s.commit(machine.EncodeUpgrade(0, v))
	for from := 0; from < n; from += 2000 {
		zadd, rpush := []byte("zadd z"), []byte("rpush l")
		for i := from; i < from+2000; i++ {
			zadd, rpush = fmt.Appendf(zadd, " %d m%[1]d", i), fmt.Appendf(rpush, " %d", i)
		}
		s.write(s.parse("%s", zadd), s.parse("%s", rpush))
	}
	s.write(s.parse("lrem l 1 5"))
	if _, err := rows.Checkpoint(); err != nil {
		b.Fatal(err)
	}
	return s
}

func (s *stored) parse(format string, args ...any) kv.Command {
	c, err := kv.Parse(bytes.Fields(fmt.Appendf(nil, format, args...)))
	if err != nil {
		s.b.Fatal(err)
	}
	return c
}

func (s *stored) commit(entry []byte) machine.Result {
	batch := s.store.Begin()
	res := s.machine.Step(batch, entry)
	s.index++
	if err := batch.Commit(store.Meta{Index: s.index}); err != nil {
		s.b.Fatal(err)
	}
	return res
}

func (s *stored) write(commands ...kv.Command) {
	b := machine.Batch{Seq: s.index, Commands: commands}
	for _, reply := range s.commit(machine.EncodeBatches(0, [][]byte{b.Append(nil)})).Replies[0].Replies {
		if reply.Kind == kv.Error {
			s.b.Fatal(string(reply.Data))
		}
	}
}

// BenchmarkLargeCollections is what one replica does for a command, at two sizes.
func BenchmarkLargeCollections(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			s := newStored(b, version.Latest, n)
			view, rows := s.machine.Publish(), s.store.View()
			defer rows.Close()
			for _, read := range []struct {
				name, format string
				from         int
			}{
				{"rank-top", "zrank z m%d", 0}, {"rank-middle", "zrank z m%d", n / 2}, {"count", "zcount z 0 %d", n / 2},
				{"page-top", "zrange z %d %d", 0}, {"page-middle", "zrange z %d %d", n / 2}, {"lindex", "lindex l %d", n / 2},
			} {
				var commands []kv.Command
				for at := read.from; at < read.from+128; at++ {
					commands = append(commands, s.parse(read.format, []any{at, at + 9}[:bytes.Count([]byte(read.format), []byte("%"))]...))
				}
				b.Run(read.name, func(b *testing.B) {
					for i := 0; b.Loop(); i++ {
						view.Read(rows, 0, commands[i%len(commands)])
					}
				})
			}
			b.Run("whole", func(b *testing.B) {
				for b.Loop() {
					_, pages := view.ReadPages(rows, 0, s.parse("zrange z 0 -1"))
					for range pages {
					}
				}
			})
		})
	}
}

// BenchmarkRankedAdd shows what the index of ranks, which version 2 lacks, costs an entry of 20 ZADDs.
func BenchmarkRankedAdd(b *testing.B) {
	const n = 100_000
	for _, v := range []version.Cluster{version.V2, version.V3} {
		b.Run(fmt.Sprint("version", int(v)), func(b *testing.B) {
			s, commands := newStored(b, v, n), make([]kv.Command, 20)
			for b.Loop() {
				for i := range commands {
					commands[i] = s.parse("zadd z %d n%d", rand.IntN(n), rand.Int())
				}
				s.write(commands...)
			}
		})
	}
}
