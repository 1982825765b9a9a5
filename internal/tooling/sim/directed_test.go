package sim

import (
	"fmt"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// Traces for mutants that seeds seldom or never meet. The product must come
// through each, and TestPatchTraces has a mutant for each that must not.

// single is one group with one replica, without a world around it.
type single struct {
	rows *Rows
	m    *machine.Machine
}

// duo is two groups between which shard 0 goes to and fro: all shards are
// group 1's in config 1, and shard 0 is group 2's in every even config.
type duo struct{ one, two single }

func newDuo() *duo {
	open := func(gid shard.GID) single {
		return single{&Rows{}, machine.New(machine.Config{GID: gid, Epoch: 1, Base: shard.Empty(shards)})}
	}
	d := &duo{open(1), open(2)}
	d.one.configs(1000, 1)
	d.two.configs(1000, 1)
	return d
}

// restart loads group 1 from its rows.
func (d *duo) restart() {
	m, err := machine.Load(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(shards)}, d.one.rows)
	if err != nil {
		panic(err)
	}
	d.one.m = m
}

func duoConfig(num uint64) shard.Config {
	c := shard.Empty(shards)
	c.Num = num
	c.Groups[1], c.Groups[2] = shard.Group{Epoch: 1}, shard.Group{Epoch: 1}
	for s := range c.Owners {
		c.Owners[s] = 1
	}
	if num%2 == 0 {
		c.Owners[0] = 2
	}
	return c
}

func (s single) step(entry []byte) machine.Result { return s.m.Step(s.rows, entry) }

// configs takes configs; what each takes away is frozen at once.
func (s single) configs(stamp int64, nums ...uint64) {
	for _, num := range nums {
		s.step(machine.EncodeConfigs(stamp, duoConfig(num)))
		if s.status() == migrate.Leaving {
			s.step(machine.EncodeFreeze(stamp, lost(num)))
		}
	}
}

// key is a key of shard 0.
var duoKey = newListKey(0).name

// batch executes one command of lane 1.
func (s single) batch(clock int64, seq uint64, stamp int64, words ...string) machine.BatchReply {
	b := machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: seq, Stamp: stamp, Commands: []kv.Command{command(words...)}}
	return s.step(machine.EncodeBatches(clock, [][]byte{b.Append(nil)})).Replies[0]
}

func (s single) get() string {
	_, reply := s.m.Publish().Read(s.rows, 0, command("get", duoKey))
	return string(reply.Data)
}

func (s single) chunk(num uint64, after string, size int) []byte {
	chunks, err := s.m.Publish().Chunks(s.rows, []migrate.Place{{Cursor: migrate.Cursor{Num: num, After: after}}}, size)
	if err != nil {
		return nil
	}
	return machine.AppendChunks(nil, chunks)
}

func (s single) take(stamp int64, chunks []byte) migrate.Outcome {
	if chunks == nil {
		return migrate.Early
	}
	return s.step(machine.EncodeChunks(stamp, chunks)).Outcome
}

func (s single) content() uint64 {
	return content(&replica{rows: s.rows}, 0, s.m.Publish().Shard(0).Birth)
}

func (s single) status() migrate.Status { return s.m.Publish().Shard(0).Status }

// cross moves shard 0 by the book, from one single to the other.
func (d *duo) cross(num uint64, clock int64) {
	from, to := d.one, d.two
	if num%2 == 1 {
		from, to = to, from
	}
	from.configs(clock, num)
	to.configs(clock, num)
	to.take(clock, from.chunk(num, "", machine.ChunkBytes))
	from.step(machine.EncodeDrop(clock, lost(num)))
	to.step(machine.EncodeServed(clock, lost(num)))
}

// lost names shard 0 as a config took it from its first epoch's owner.
func lost(num uint64) migrate.Lost {
	return migrate.Lost{Num: num, Epoch: 1, Shards: []shard.ID{0}}
}

// directed is a trace; it returns what went wrong.
type directed struct {
	name  string
	trace func(d *duo) string
}

func once(got, want string) string {
	if got != want {
		return fmt.Sprintf("holds %q, not %q", got, want)
	}
	return ""
}

var traces = []directed{
	{"a retry after its record", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.one.step(machine.EncodeTick(700_000))
		d.one.batch(700_001, 1, 2000, "append", duoKey, "x")
		return once(d.one.get(), "x")
	}},
	// The stamp is ahead of this group's clock: it was told by the shard's last owner.
	{"a stamp ahead of the clock", func(d *duo) string {
		d.one.batch(2000, 1, 300_000, "append", duoKey, "x")
		d.one.step(machine.EncodeTick(700_000))
		d.one.batch(700_001, 1, 300_000, "append", duoKey, "x")
		return once(d.one.get(), "x")
	}},
	// The first batch, given up, comes late once more; the second had a lower stamp.
	{"a falling stamp", func(d *duo) string {
		d.one.batch(2000, 1, 300_000, "append", duoKey, "x")
		d.one.batch(2001, 2, 2001, "append", duoKey, "y")
		d.restart()
		d.one.step(machine.EncodeTick(700_000))
		d.one.batch(700_001, 1, 300_000, "append", duoKey, "x")
		return once(d.one.get(), "xy")
	}},
	{"a frozen lane", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.one.configs(2001, 2)
		frozen := d.one.content()
		d.one.step(machine.EncodeTick(700_000))
		return once(fmt.Sprint(d.one.content()), fmt.Sprint(frozen))
	}},
	{"a frozen key", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "set", duoKey, "x", "px", "100")
		d.one.configs(2001, 2)
		frozen := d.one.content()
		d.one.step(machine.EncodeTick(3000))
		return once(fmt.Sprint(d.one.content()), fmt.Sprint(frozen))
	}},
	// A chunk of the first move comes when the shard moves there a second time.
	{"a chunk of an earlier move", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.one.configs(2001, 2)
		late := d.one.chunk(2, "", machine.ChunkBytes)
		d.cross(2, 2001)
		d.cross(3, 2002)
		d.one.batch(2003, 2, 2003, "append", duoKey, "y")
		d.one.configs(2004, 4)
		d.two.configs(2004, 4)
		d.two.take(2005, late)
		d.two.take(2005, d.one.chunk(4, "", machine.ChunkBytes))
		return once(d.two.get(), "xy")
	}},
	// Of two leaders one is ahead: its last chunk skips what the other has not proposed.
	{"a chunk out of order", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.one.batch(2000, 2, 2000, "append", newListKey(shards).name, "x")
		d.one.configs(2001, 2)
		d.two.configs(2001, 2)
		first := machine.ReadChunks(wire.NewReader(d.one.chunk(2, "", 1)))[0]
		d.two.take(2002, d.one.chunk(2, first.Next.After, machine.ChunkBytes))
		d.two.take(2002, d.one.chunk(2, "", machine.ChunkBytes))
		return once(fmt.Sprint(d.two.content()), fmt.Sprint(d.one.content()))
	}},
	{"a chunk after the move", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.one.configs(2001, 2)
		again := d.one.chunk(2, "", machine.ChunkBytes)
		d.cross(2, 2001)
		d.two.batch(2002, 2, 2002, "append", duoKey, "y")
		d.two.take(2003, again)
		return once(d.two.get(), "xy")
	}},
	{"a late Drop", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.cross(2, 2001)
		d.cross(3, 2002)
		d.one.configs(2003, 4)
		d.two.configs(2003, 4)
		d.one.step(machine.EncodeDrop(2003, lost(2))) // late
		d.two.take(2004, d.one.chunk(4, "", machine.ChunkBytes))
		return once(d.two.get(), "x")
	}},
	// A Drop that reaches the new owner, from a peer that took it for the old one.
	{"a Drop at the new owner", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.cross(2, 2001)
		d.two.step(machine.EncodeDrop(2003, lost(2)))
		return once(d.two.get(), "x")
	}},
	// A Freeze of the first move, late: the shard is back, and nobody will pull it.
	{"a late Freeze", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.cross(2, 2001)
		d.cross(3, 2002)
		d.one.step(machine.EncodeFreeze(2003, lost(2)))
		return once(d.one.get(), "x")
	}},
	// Served of the first move, late: the donor of the second is never told.
	{"a late Served", func(d *duo) string {
		d.cross(2, 2001)
		d.cross(3, 2002)
		d.one.configs(2003, 4)
		d.two.configs(2003, 4)
		d.two.take(2004, d.one.chunk(4, "", machine.ChunkBytes))
		d.two.step(machine.EncodeServed(2004, lost(2)))
		if d.two.status() == migrate.Serving && d.one.status() == migrate.BePulling {
			return "the donor stays frozen for ever"
		}
		return ""
	}},
	{"an expired key that moves", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "set", duoKey, "x", "px", "100")
		d.one.step(machine.EncodeBatches(2200, nil))
		seen := d.one.get()
		d.cross(2, 0)
		return once(d.two.get(), seen)
	}},
	{"clocks that are set back", func(d *duo) string {
		d.one.step(machine.EncodeUpgrade(60_000, version.ClockOffset))
		d.one.batch(60_000, 1, 60_000, "set", duoKey, "old", "px", "100")
		d.one.step(machine.EncodeSetOffset(60_200, logtime.Offset{Num: 1, Millis: 50_000}))
		d.one.batch(10_200, 2, 60_200, "set", duoKey, "new", "nx", "pxat", "11000")
		return once(d.one.get(), "new")
	}},
	{"a stale hint", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "set", duoKey, "x", "px", "100")
		d.one.batch(2001, 2, 2001, "persist", duoKey)
		d.one.step(machine.EncodeTick(3000))
		return once(d.one.get(), "x")
	}},
	{"an overtaken batch", func(d *duo) string {
		d.one.batch(2000, 1, 2000, "append", duoKey, "x")
		d.one.batch(2001, 2, 2000, "append", duoKey, "y")
		d.one.batch(2002, 1, 2000, "append", duoKey, "x")
		return once(d.one.get(), "xy")
	}},
	{"a Drop for an earlier epoch", func(d *duo) string {
		reborn := machine.New(machine.Config{GID: 1, Epoch: 2, Base: duoConfig(2)})
		if out := reborn.Step(&Rows{}, machine.EncodeDrop(1, lost(2))).Outcome; !out.OK() {
			return "the new owner waits for ever: " + out.String()
		}
		return ""
	}},
}

func TestTraces(t *testing.T) {
	for _, d := range traces {
		if wrong := d.trace(newDuo()); wrong != "" {
			t.Errorf("%s: %s", d.name, wrong)
		}
	}
}
