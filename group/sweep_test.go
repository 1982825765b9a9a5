package group

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/store"
)

// If this fails, a group that was quiet for some minutes merges its tables as soon as a move
// has begun, and its clients wait for both; or a move that is stuck keeps the disk for ever.
func TestSweepWaitsForTheMove(t *testing.T) {
	t.Run("running", func(t *testing.T) { sweepBesideMove(t, false) })
	t.Run("restarted", func(t *testing.T) { sweepBesideMove(t, true) })
}

func sweepBesideMove(t *testing.T, restarted bool) {
	synctest.Test(t, func(t *testing.T) {
		s, err := store.Open(store.Config{Dir: t.TempDir()})
		must(t, err)
		defer func() { must(t, s.Close()) }()
		g := &Group{store: s, mach: machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(testShards)})}
		g.cfg.Disk = func() Disk { return Disk{} }
		g.ctx, g.cancel = context.WithCancel(t.Context())
		apply := func(entry []byte) {
			b, index := s.Begin(), s.Meta().Index+1
			g.mach.Step(b, entry)
			must(t, b.Commit(store.Meta{Index: index}))
			g.publish(index, true)
		}
		give := func(num uint64, gid shard.GID) {
			apply(machine.EncodeConfigs(1, shard.Config{Num: num, Owners: all(gid), Groups: map[shard.GID]shard.Group{gid: {Epoch: 1}}}))
		}
		garbage := func() bool {
			v := s.View()
			defer v.Close()
			return len(machine.Garbage(v, g.published.Load().view)) > 0
		}
		give(1, 1)
		apply(machine.EncodeBatches(1, [][]byte{machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: 1}.Append(nil)})) // a row of shard 0
		if !restarted {
			g.wg.Go(g.sweep)
		}
		defer g.wg.Wait()
		defer g.cancel()
		<-time.After(2 * sweepMost)

		give(2, 2)
		first := migrate.Lost{Num: 2, Epoch: 1, Shards: []shard.ID{0}}
		apply(machine.EncodeFreeze(1, first))
		apply(machine.EncodeDrop(1, first))
		if restarted {
			g.wg.Go(g.sweep)
		}
		if <-time.After(sweepMore); !garbage() {
			t.Error("swept while the other shards are to follow")
		}
		if <-time.After(sweepMore); garbage() {
			t.Error("not swept though none has followed")
		}
	})
}

// BenchmarkGarbage looks for the rows of the 85 of 256 shards that left, with
// few rows each, half of them in memory.
func BenchmarkGarbage(b *testing.B) {
	const shards, now = 256, 9
	base := shard.Empty(shards)
	base.Num = now
	view := machine.New(machine.Config{GID: 1, Epoch: 1, Base: base}).Publish()
	s, err := store.Open(store.Config{Dir: b.TempDir()})
	must(b, err)
	defer func() { must(b, s.Close()) }()
	for half := range uint64(2) {
		batch := s.Begin()
		for n := range uint16(shards) {
			birth := now + uint64(n%3) // in the view's future: not garbage
			for _, kind := range []byte("dlx") {
				row := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16([]byte{kind}, n), birth)
				for i := range byte(4) {
					batch.Put(append(row[:len(row):len(row)], byte(half), i, 2, 3, 4, 5, 6, 7, 8), []byte("value"))
				}
			}
		}
		must(b, batch.Commit(store.Meta{Index: half + 1}))
		if half == 0 {
			_, err := s.Checkpoint()
			must(b, err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		v := s.View()
		if n := len(machine.Garbage(v, view)); n != 3*(shards+2)/3 {
			b.Fatalf("%d dead prefixes", n)
		}
		v.Close()
	}
}
