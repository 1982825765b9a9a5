package machine_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/migrate"
)

// oneShard returns a group that serves the only shard of a cluster from config
// 1 on, and group 2 gets in config 2.
func oneShard(gid shard.GID) *group {
	c := machine.Config{GID: gid, Epoch: 1, Base: shard.Empty(1)}
	return &group{c, &sim.Rows{}, machine.New(c)}
}

func oneShardConfig(num uint64, owner shard.GID) shard.Config {
	c := shard.Empty(1)
	c.Num, c.Owners[0] = num, owner
	c.Groups[1], c.Groups[2] = shard.Group{Epoch: 1}, shard.Group{Epoch: 1}
	return c
}

// execute applies an entry with one batch for the only shard.
func (g *group) execute(lane uint32, seq uint64, stamp int64, commands ...kv.Command) machine.Result {
	b := machine.Batch{Lane: shard.Lane{Origin: 1, Num: lane}, Seq: seq, Stamp: stamp, Commands: commands}
	return g.step(machine.EncodeBatches(stamp, [][]byte{b.Append(nil)}))
}

func (g *group) set(t rapid.TB, lane int, args ...[]byte) {
	c, err := kv.Parse(append([][]byte{[]byte("set")}, args...))
	if err != nil {
		t.Fatal(err)
	}
	if r := g.execute(uint32(lane), 1, 1000, c).Replies[0]; r.Code != machine.OK {
		t.Fatal(r.Code)
	}
}

// Whatever is in a shard, and however small the chunks, it arrives whole; and a
// chunk is never larger than asked for unless it is one row.
func TestChunksCarryEverything(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		donor, taker := oneShard(1), oneShard(2)
		donor.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
		for i := range rapid.IntRange(0, 30).Draw(t, "keys") {
			size := rapid.SampledFrom([]int{0, 1, 20, 300, 3000}).Draw(t, "size")
			args := [][]byte{fmt.Appendf(nil, "key%d", i), make([]byte, size)}
			if rapid.Bool().Draw(t, "expires") {
				args = append(args, []byte("px"), []byte("5000"))
			}
			donor.set(t, i, args...)
		}
		two := oneShardConfig(2, 2)
		donor.step(machine.EncodeConfigs(1000, two))
		donor.freeze(1000)
		taker.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1), two))
		for taker.machine.Publish().Shard(0).Status == migrate.Pulling {
			task := taker.machine.Pending()[0]
			most := rapid.SampledFrom([]int{1, 100, 1000, 10_000}).Draw(t, "chunk")
			chunks := donor.chunks(t, migrate.Place{Cursor: task.Cursor}, most)
			checkSize(t, chunks[0], most)
			if out := taker.step(machine.EncodeChunks(1000, machine.AppendChunks(nil, chunks))).Outcome; out != migrate.Done {
				t.Fatal(out)
			}
		}
		a, b := donor.content(0), taker.content(0)
		if fmt.Sprint(a) != fmt.Sprint(b) {
			t.Fatalf("arrived %v, left %v", b, a)
		}
	})
}

// chunks returns the piece of a shard that continues a place.
func (g *group) chunks(t rapid.TB, at migrate.Place, most int) []machine.Chunk {
	chunks, err := g.machine.Publish().Chunks(g.rows, []migrate.Place{at}, most)
	if err != nil {
		t.Fatal(err)
	}
	return chunks
}

func checkSize(t *rapid.T, c machine.Chunk, most int) {
	bytes, rows := 0, len(c.Rows)+len(c.Lanes)
	for _, row := range c.Rows {
		bytes += len(row.Place) + len(row.Value)
	}
	for _, l := range c.Lanes {
		bytes += 12 + len(l.Record)
	}
	if bytes > most && rows > 1 {
		t.Fatalf("%d rows of %d bytes in a chunk of at most %d", rows, bytes, most)
	}
	if rows == 0 && !c.Last && c.From == c.Next {
		t.Fatal("a chunk without progress")
	}
}

// The largest value fits into a chunk, and the chunk into 2 MiB.
func TestLargestValueMoves(t *testing.T) {
	donor := oneShard(1)
	donor.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	for i := range 3 {
		donor.set(t, i, fmt.Appendf(nil, "key%d", i), make([]byte, kv.MaxValue))
	}
	donor.step(machine.EncodeConfigs(1000, oneShardConfig(2, 2)))
	donor.freeze(1000)
	cursor, keys := migrate.Cursor{Num: 2}, 0
	for last := false; !last; {
		c := donor.chunks(t, migrate.Place{Cursor: cursor}, machine.ChunkBytes)[0]
		raw := c.Append(nil)
		if len(raw) > 2<<20 || len(raw) > c.Size() {
			t.Errorf("chunk of %d bytes, announced as %d", len(raw), c.Size())
		}
		cursor, last, keys = c.Next, c.Last, keys+len(c.Rows)
	}
	if keys != 3 {
		t.Errorf("%d keys moved, 3 were there", keys)
	}
}

// Two keys whose 48-bit hashes are equal (found by trying 36 million numbers).
var twins = [2]string{"2546879", "15988348"}

// Keys of equal hash come together: a SCAN cursor cannot stand between them.
func TestWalkKeepsTwinsTogether(t *testing.T) {
	g := oneShard(1)
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	for i, key := range []string{twins[0], twins[1], "other", "another", "third"} {
		g.set(t, i, []byte(key), []byte("v"))
	}
	v, seen, together := g.machine.Publish(), map[string]int{}, false
	var position uint64
	for done := false; !done; {
		var page [][]byte
		position, done = v.Walk(g.rows, 0, 0, position, 1, func(key []byte, _ kv.Value) { page = append(page, bytes.Clone(key)) })
		for _, key := range page {
			seen[string(key)]++
		}
		together = together || len(page) == 2
	}
	if len(seen) != 5 || !together {
		t.Errorf("walked %v, twins together %v", seen, together)
	}
	for key, n := range seen {
		if n != 1 {
			t.Errorf("%s was shown %d times", key, n)
		}
	}
}

// Views are shared until something changes, and their shards until one of
// them does.
func TestPublishIsCheap(t *testing.T) {
	g := oneShard(1)
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	first := g.machine.Publish()
	if g.machine.Publish() != first {
		t.Error("a new view though nothing changed")
	}
	g.step(machine.EncodeTick(2000))
	if first.Clock() != 1000 || g.machine.Publish().Clock() != 2000 {
		t.Error("a view changed after it was published")
	}
	clock := int64(3000)
	if n := testing.AllocsPerRun(100, func() {
		clock++
		g.step(machine.EncodeTick(clock))
		g.machine.Publish()
	}); n > 8 {
		t.Errorf("%.0f allocations for a tick and a view", n)
	}
	g.step(machine.EncodeConfigs(9000, oneShardConfig(2, 2)))
	if first.Shard(0).Status != migrate.Serving || g.machine.Publish().Shard(0).Status != migrate.Leaving {
		t.Error("a view changed with the shards")
	}
}

// Rows of another group, or epoch of it, must not be taken for one's own.
func TestLoadRefusesStrangers(t *testing.T) {
	g := oneShard(1)
	g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	for _, c := range []machine.Config{
		{GID: 2, Epoch: 1, Base: shard.Empty(1)}, {GID: 1, Epoch: 2, Base: shard.Empty(1)}, {GID: 1, Epoch: 1, Base: shard.Empty(2)},
	} {
		if _, err := machine.Load(c, g.rows); err == nil {
			t.Errorf("group %d epoch %d with %d shards loads the rows of another", c.GID, c.Epoch, len(c.Base.Owners))
		}
	}
	for _, row := range g.rows.Clone().All() {
		if row.Key[0] == 'c' || row.Key[0] == 'm' || row.Key[0] == 's' {
			damaged := g.rows.Clone()
			damaged.Put([]byte(row.Key), row.Value[:len(row.Value)-1])
			if _, err := machine.Load(g.config, damaged); err == nil {
				t.Errorf("a damaged row %q loads", row.Key)
			}
		}
	}
}

// Pieces of several shards come until they have the bytes asked for, only the
// last may leave more; a shard that is refused is passed over.
func TestChunksOfSeveralShards(t *testing.T) {
	donor, taker := someGroups()
	v := donor.machine.Publish()
	at := func(ids ...shard.ID) (list []migrate.Place) {
		for _, s := range ids {
			list = append(list, migrate.Place{Shard: s, Cursor: migrate.Cursor{Num: 2}})
		}
		return list
	}
	var frozen, kept []shard.ID
	for s := range shard.ID(scenarioShards) {
		if v.Shard(s).Status == migrate.BePulling {
			frozen = append(frozen, s)
		} else {
			kept = append(kept, s)
		}
	}
	if len(frozen) < 2 || len(kept) == 0 {
		t.Fatalf("frozen %v, kept %v", frozen, kept)
	}
	var refused *machine.RefusedError
	if _, err := v.Chunks(donor.rows, at(kept...), machine.ChunkBytes); !errors.As(err, &refused) || refused.Outcome != migrate.WrongStatus {
		t.Errorf("of shards that stay: %v", err)
	}
	if chunks, err := v.Chunks(donor.rows, at(frozen...), 1); len(chunks) != 1 || err != nil {
		t.Errorf("%d chunks for one byte, %v", len(chunks), err)
	}
	chunks, err := v.Chunks(donor.rows, at(kept[0], frozen[0], frozen[1]), machine.ChunkBytes)
	if len(chunks) != 2 || err != nil || chunks[0].Shard != frozen[0] || chunks[1].Shard != frozen[1] || !chunks[1].Last {
		t.Fatalf("%+v, %v", chunks, err)
	}
	for _, want := range []migrate.Outcome{migrate.Done, migrate.WrongStatus} { // the second time they serve already
		if out := taker.step(machine.EncodeChunks(1, machine.AppendChunks(nil, chunks))).Outcome; out != want {
			t.Errorf("chunks taken: %v, want %v", out, want)
		}
	}
	lost := migrate.Lost{Num: 2, Epoch: 1, Shards: []shard.ID{frozen[0], kept[0], frozen[1]}}
	if out := donor.step(machine.EncodeDrop(1, lost)).Outcome; out != migrate.WrongStatus {
		t.Errorf("a drop of shards of which one stays: %v", out)
	}
	v = donor.machine.Publish()
	if v.Shard(frozen[0]).Status != migrate.Absent || v.Shard(frozen[1]).Status != migrate.Absent || v.Shard(kept[0]).Status == migrate.Absent {
		t.Errorf("after the drop: %v, %v, %v", v.Shard(frozen[0]), v.Shard(frozen[1]), v.Shard(kept[0]))
	}
}

// A retry is counted as one, and apart if another group executed the first attempt.
func TestRetriesAreCounted(t *testing.T) {
	donor, taker := oneShard(1), oneShard(2)
	one, two := oneShardConfig(1, 1), oneShardConfig(2, 2)
	set, err := kv.Parse([][]byte{[]byte("set"), []byte("k"), []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	try := func(g *group, lane uint32, stamp int64, retried, moved int) {
		t.Helper()
		res := g.execute(lane, 1, stamp, set, set)
		if res.Replies[0].Code != machine.OK || res.Retried != retried || res.Moved != moved {
			t.Errorf("%v, %d retried, %d of them moved; want %d and %d", res.Replies[0].Code, res.Retried, res.Moved, retried, moved)
		}
	}
	donor.step(machine.EncodeConfigs(1000, one))
	try(donor, 1, 1000, 0, 0)
	try(donor, 1, 1000, 2, 0)
	donor.step(machine.EncodeConfigs(2000, two))
	taker.step(machine.EncodeConfigs(2000, one, two))
	donor.freeze(2000)
	chunks := donor.chunks(t, migrate.Place{Cursor: migrate.Cursor{Num: 2}}, machine.ChunkBytes)
	taker.step(machine.EncodeChunks(2000, machine.AppendChunks(nil, chunks)))
	try(taker, 1, 2000, 2, 2)
	try(taker, 2, 2000, 0, 0)
	try(taker, 2, 2000, 2, 0)
}
