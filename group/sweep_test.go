package group

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/group/sweep"
	"shardkv/internal/shard"
	"shardkv/internal/version"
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
		g := newDonor(t)
		if !restarted {
			g.wg.Go(func() { g.sweeper.Run(g.ctx) })
		}
		<-time.After(2 * sweep.MaxDelay)

		g.lose(0)
		if restarted {
			g.wg.Go(func() { g.sweeper.Run(g.ctx) })
		}
		if <-time.After(sweep.DepartureWait); !g.hasGarbage() {
			t.Error("swept while the other shards are to follow")
		}
		if <-time.After(sweep.DepartureWait); g.hasGarbage() {
			t.Error("not swept though none has followed")
		}
	})
}

// If this fails, a replica that boots seeks through its tables while others are still
// being opened; or what left before a restart stays for ever.
func TestSweepRestsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newDonor(t)
		var shards []shard.ID
		for s := range shard.ID(testShards) {
			shards = append(shards, s)
		}
		if g.lose(shards...); g.States()[migrate.Absent] != testShards {
			t.Fatal("the move is not over")
		}
		g.wg.Go(func() { g.sweeper.Run(g.ctx) })
		if <-time.After(sweep.MinDelay / 2); !g.hasGarbage() {
			t.Error("swept at once")
		}
		if <-time.After(2 * sweep.MinDelay); g.hasGarbage() {
			t.Error("not swept")
		}
	})
}

// donor is a replica without Raft that has all shards, and a row of shard 0.
type donor struct {
	*Group
	t *testing.T
}

func newDonor(t *testing.T) donor {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	must(t, err)
	g := donor{newGroup(Config{Disk: func() Disk { return Disk{} }}), t}
	g.use(s)
	g.mach = machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(testShards)})
	g.ctx, g.cancel = context.WithCancel(t.Context())
	t.Cleanup(func() {
		g.wg.Wait()
		must(t, s.Close())
	})
	g.commit(machine.EncodeUpgrade(1, version.Latest))
	g.give(1, 1)
	g.commit(machine.EncodeBatches(1, [][]byte{machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: 1}.Append(nil)}))
	return g
}

func (g donor) commit(entry []byte) machine.Result {
	b, index := g.store.Begin(), g.store.Meta().Index+1
	res := g.mach.Step(b, entry)
	must(g.t, b.Commit(store.Meta{Index: index}))
	g.published.Publish(g.mach, index, true)
	return res
}

// give applies a config in which one group has all shards.
func (g donor) give(num uint64, gid shard.GID) {
	g.commit(machine.EncodeConfigs(1, shard.Config{Num: num, Owners: all(gid), Groups: map[shard.GID]shard.Group{gid: {Epoch: 1}}}))
}

// lose gives all shards to another group, which pulls those that are named.
func (g donor) lose(shards ...shard.ID) {
	g.give(2, 2)
	lost := migrate.Lost{Num: 2, Epoch: 1, Shards: shards}
	g.commit(machine.EncodeFreeze(1, lost))
	g.commit(machine.EncodeDrop(1, lost))
}

func (g donor) hasGarbage() bool {
	v := g.store.View()
	defer v.Close()
	return len(machine.Garbage(v, g.published.Load().View)) > 0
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
