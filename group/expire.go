package group

import (
	"context"

	"shardkv/group/leader"
	"shardkv/group/machine"
	"shardkv/internal/kv"
)

// pacer returns what proposes the Ticks of a term.
func (g *Group) pacer(term uint64) leader.Pacer {
	return leader.Pacer{
		Published: &g.published, Tick: g.expire, Advance: g.advanceClock,
		Stamp: func() int64 { return g.clock.Stamp(term) }, Short: func() bool { return g.Shortage() != "" },
	}
}

// logTime returns that of an entry that is proposed now.
func (g *Group) logTime() int64 {
	return max(g.published.Load().View.Clock(), g.clock.Stamp(g.replica.Term()))
}

// clocks returns the time by which such an entry judges absolute expiries, and this host's clock.
func (g *Group) clocks() kv.Clocks {
	wall := g.clock.Earliest(g.ctx) // first, since it may change the offset
	return kv.Clocks{Log: g.clock.Offset().ToWall(g.logTime()), Wall: wall}
}

// expire commits a Tick, which deletes what is due.
func (g *Group) expire(ctx context.Context) (machine.Result, error) {
	before := g.published.Load()
	res, err := g.entry(ctx, g.encodeTick)
	g.counts.MarkChanged(before.View.Shards(), before.Index)
	if g.cfg.Expired != nil {
		g.cfg.Expired(res.Keys)
	}
	return res, err
}

func (g *Group) encodeTick(stamp int64) []byte {
	return g.reserved.List().Append(machine.EncodeTick(stamp))
}

// advanceClock commits an entry that only moves the log clock.
func (g *Group) advanceClock(ctx context.Context) error {
	_, err := g.entry(ctx, func(stamp int64) []byte { return machine.EncodeBatches(stamp, nil) })
	return err
}

func (g *Group) upkeepIfLeading(db uint8, key []byte) {
	if g.cfg.Upkeep != nil && g.driver.Load() != nil {
		g.cfg.Upkeep(db, key)
	}
}
