package group

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/store"
)

// seeded is a replica without Raft that holds rows of every kind.
type seeded struct {
	*Group
	t   *testing.T
	log bytes.Buffer
}

var seededShard = shard.Of([]byte("k"), testShards)

func newSeeded(t *testing.T) *seeded {
	g := &seeded{Group: storeOnly(t, 1), t: t}
	g.cfg.Log = slog.New(quietHandler{slog.NewTextHandler(&g.log, nil), g.Group})
	g.cfg.Copied = func(int, int) {}
	must(t, g.applyNext(machine.EncodeUpgrade(1, version.Latest)))
	must(t, g.applyNext(configEntry(1)))
	must(t, g.applyNext(batchEntry(1, command(t, "SET k "+strings.Repeat("v", 1000)+" PX 100"))))
	must(t, g.applyNext(batchEntry(2, command(t, "GETEX k PX 100")))) // a reply that only its row keeps
	return g
}

// configEntry is config number gid, which gives all shards to that group.
func configEntry(gid shard.GID) []byte {
	return machine.EncodeConfigs(1, shard.Config{Num: uint64(gid), Owners: all(gid), Groups: map[shard.GID]shard.Group{gid: {Epoch: 1}}})
}

func batchEntry(seq uint64, commands ...kv.Command) []byte {
	return machine.EncodeBatches(1, [][]byte{machine.Batch{Lane: shard.Lane{Origin: 1}, Seq: seq, Shard: seededShard, Commands: commands}.Append(nil)})
}

func (g *seeded) applyNext(entry []byte) error {
	e := consensus.Entry{Index: g.store.Meta().Index + 1, Term: 1, Kind: consensus.Command, Data: entry}
	err, _ := applier{g.Group}.Apply([]consensus.Entry{e})[0].(error)
	return err
}

// plant gives the first row of a kind a format of the future, or adds such a row.
func (g *seeded) plant(kind byte) {
	b, row, meta := g.store.Begin(), []byte{kind}, g.store.Meta()
	b.Scan(row, nil, func(first, _ []byte) bool {
		row = slices.Clone(first)
		return false
	})
	b.Put(row, []byte{99, 0, 0})
	meta.Index++
	must(g.t, b.Commit(meta))
	g.published.Publish(g.mach, meta.Index, false)
}

// stopped checks that the replica has stopped at an unknown format, silently,
// and that it has changed nothing since index and never will.
func (g *seeded) stopped(index uint64) {
	g.t.Helper()
	if err := failedOf(g.Group); !errors.Is(err, version.ErrUnknown) || errors.Is(err, store.ErrDamaged) {
		g.t.Errorf("the replica failed with %v", err)
	}
	if g.applyNext(machine.EncodeTick(1000)) != errNotApplied || g.store.Meta().Index != index {
		g.t.Errorf("the store went on from index %d to %d", index, g.store.Meta().Index)
	}
	if g.sweeper.Once(g.ctx) == nil {
		g.t.Error("it still deletes rows")
	}
	g.cfg.Log.With("loop", "any").Warn("fails as well")
	if log := g.log.String(); log != "" {
		g.t.Errorf("log:\n%s", log)
	}
}

func TestUnknownEntryStops(t *testing.T) {
	set := command(t, "SET k v")
	for name, entry := range map[string][]byte{
		"version":         {99, byte(machine.Tick), 0},
		"kind":            {machine.EncodeTick(0)[0], 99, 0},
		"op":              batchEntry(3, set, kv.Command{Op: 250, Args: set.Args}),
		"option":          batchEntry(3, set, kv.Command{Op: set.Op, Args: append(slices.Clone(set.Args), []byte("FUTURE"))}),
		"chunk":           machine.EncodeChunks(1, futureChunks()["version"]),
		"cluster version": machine.EncodeUpgrade(1, version.Latest+1),
	} {
		t.Run(name, func(t *testing.T) {
			g := newSeeded(t)
			index := g.store.Meta().Index
			if err := g.applyNext(entry); err != errNotApplied {
				t.Errorf("result: %v", err)
			}
			g.stopped(index)
		})
	}
}

func TestUnknownRowStops(t *testing.T) {
	for name, c := range map[string]struct {
		kinds string
		use   func(*seeded) error
	}{
		"write": {"d", func(g *seeded) error { return g.applyNext(batchEntry(3, command(t, "APPEND k v"))) }},
		"retry": {"l", func(g *seeded) error { return g.applyNext(batchEntry(2, command(t, "GETEX k PX 100"))) }},
		"tick":  {"dx", func(g *seeded) error { return g.applyNext(machine.EncodeTick(1000)) }},
		"read": {"d", func(g *seeded) error {
			_, err := g.ReadReached(Point{}, []Read{{seededShard, command(t, "GET k")}})
			return err
		}},
		"scan": {"d", func(g *seeded) error {
			_, err := g.walk(Walk{Shard: seededShard, Limit: 10})
			return err
		}},
		"hash": {"dlsmc", func(g *seeded) error {
			pin, index, err := g.Pin()
			must(g.t, err)
			_, err = g.Hashes(g.ctx, pin, index)
			return err
		}},
	} {
		for _, kind := range c.kinds {
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				g := newSeeded(t)
				g.plant(byte(kind))
				index := g.store.Meta().Index
				if c.use(g) == nil {
					t.Error("no error")
				}
				g.stopped(index)
			})
		}
	}
}

func TestUnknownRowStopsLoadAndInstall(t *testing.T) {
	t.Parallel()
	for _, kind := range "lsmctfz" {
		t.Run(string(kind), func(t *testing.T) {
			from, to := newSeeded(t), newSeeded(t)
			from.plant(byte(kind))
			var snapshot snapshotBuffer
			_, err := from.store.Export(&snapshot)
			must(t, err)
			for _, err := range []error{from.load(), applier{to.Group}.Install(&snapshot)} {
				if !errors.Is(err, version.ErrUnknown) {
					t.Errorf("error: %v", err)
				}
			}
			to.stopped(from.store.Meta().Index)
		})
	}
}

// The recipient may be on the same node, and must not stop with the donor.
func TestUnknownRowStopsDonor(t *testing.T) {
	for _, kind := range []byte("dl") {
		g := newSeeded(t)
		must(t, g.applyNext(configEntry(2)))
		must(t, g.applyNext(machine.EncodeFreeze(1, migrate.Lost{Num: 2, Epoch: 1, Shards: []shard.ID{seededShard}})))
		g.plant(kind)
		v, p, err := g.view()
		must(t, err)
		chunks, err := p.View.Chunks(v, []migrate.Place{{Shard: seededShard, Cursor: migrate.Cursor{Num: 2}}}, machine.ChunkBytes)
		v.Close()
		must(t, err)
		if err := g.answer(v.Err()); chunks[0].Last || !errors.Is(err, ErrClosed) || errors.Is(err, version.ErrUnknown) {
			t.Errorf("kind %c: last %v, %v", kind, chunks[0].Last, err)
		}
		g.stopped(p.Index)
	}
}

func futureChunks() map[string][]byte {
	encode := func(c machine.Chunk) []byte { return machine.AppendChunks(nil, []machine.Chunk{c}) }
	return map[string][]byte{
		"version": slices.Replace(encode(machine.Chunk{}), 1, 2, 99),
		"value":   encode(machine.Chunk{Rows: []machine.Row{{Place: []byte("hash48key"), Value: []byte{99, 0}}}}),
		"record":  encode(machine.Chunk{Lanes: []machine.LaneRecord{{Record: []byte{99, 0}}}}),
	}
}

// fixedDonor answers every pull with the same bytes.
type fixedDonor struct {
	driver.Donors
	raw []byte
}

func (d fixedDonor) Chunks(context.Context, shard.GID, uint64, []migrate.Place, int) ([]byte, []machine.Chunk, error) {
	chunks, err := machine.DecodeChunks(d.raw)
	return d.raw, chunks, err
}

func TestUnknownChunkStopsRecipient(t *testing.T) {
	for name, raw := range futureChunks() {
		t.Run(name, func(t *testing.T) {
			g := newSeeded(t)
			for _, answer := range [][]byte{raw[:len(raw)-5], raw} {
				must(t, failedOf(g.Group)) // a truncated answer is only asked for again
				if _, _, err := (donors{fixedDonor{raw: answer}, g.Group}).Chunks(g.ctx, 2, 1, nil, 1); err == nil {
					t.Error("no error")
				}
			}
			g.stopped(g.store.Meta().Index)
		})
	}
}
