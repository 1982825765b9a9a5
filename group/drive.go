package group

import (
	"context"
	"fmt"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/migrate/pace"
)

// drive does what the group owes the world until ctx ends.
func (g *Group) drive(ctx context.Context) {
	c := driver.Config{
		Group: driven{g}, Configs: g.cfg.Configs, Donors: donors{g.cfg.Donors, g}, Settings: g.cfg.Pulls,
		Rate: g.cfg.PullRate, Log: g.cfg.Log, Metrics: g.cfg.Pulled,
	}
	if g.cfg.Latencies != nil {
		c.Foreground = func(ctx context.Context, donors []shard.GID) map[string]pace.Latencies {
			return g.cfg.Latencies(ctx, append(donors, g.cfg.Machine.GID))
		}
	}
	d := driver.New(c)
	g.driver.Store(d)
	defer g.driver.Store(nil)
	d.Run(ctx)
}

// Progress returns how far the pulls of this leader are; nil elsewhere.
// Once Recount has counted what earlier leaders pulled, Bytes includes it and First is the start.
func (g *Group) Progress() map[shard.ID]driver.Progress {
	progress := g.ownProgress()
	for s, p := range progress {
		if bytes, ok := g.counts.Inherited(s, p.First); ok {
			p.Bytes += bytes
			p.First = migrate.Cursor{Num: p.Num}
			progress[s] = p
		}
	}
	return progress
}

func (g *Group) ownProgress() map[shard.ID]driver.Progress {
	if d := g.driver.Load(); d != nil {
		return d.Progress()
	}
	return nil
}

// donors are those that the leader's driver asks, while its group has room.
type donors struct {
	driver.Donors
	g *Group
}

// Chunks asks for pieces of shards. While a voter's disk is short it begins with none,
// since what comes must be stored on every replica; but it goes on with those that are
// frozen or almost complete.
func (d donors) Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	why, all := d.g.disks.Shortage()
	if why != "" && !all && maxBytes != driver.FrozenOnly {
		list = slices.DeleteFunc(slices.Clone(list), func(at migrate.Place) bool {
			return !at.Cursor.Begun() || at.Cursor.Journal != 0 && at.Cursor.Phase != migrate.CatchUp
		})
	}
	if why != "" && (all || len(list) == 0) {
		return nil, nil, fmt.Errorf("group %d takes no shards: %s: make room, or delete keys", d.g.cfg.Machine.GID, why)
	}
	raw, chunks, err := d.Donors.Chunks(ctx, gid, epoch, list, maxBytes)
	return raw, chunks, d.g.failIfUnknown(err)
}

// driven is the driver.Group of a Group.
type driven struct{ g *Group }

var _ driver.Group = driven{}

func (d driven) Tasks() []migrate.Task  { return d.g.published.Load().Tasks }
func (d driven) Moved() <-chan struct{} { return d.g.published.Moved.Next() }

func (d driven) TakeConfigs(ctx context.Context, configs []shard.Config) (migrate.Outcome, error) {
	return d.outcome(ctx, func(stamp int64) []byte { return machine.EncodeConfigs(stamp, configs...) })
}

func (d driven) TakeChunks(ctx context.Context, raw []byte) (migrate.Outcome, error) {
	// Moves are paced like clients, except for the last chunks, which clients wait for.
	if !slices.ContainsFunc(d.Tasks(), func(t migrate.Task) bool { return t.Cursor.Phase == migrate.CatchUp }) {
		d.g.pace(ctx, len(raw))
	}
	return d.outcome(ctx, func(stamp int64) []byte { return machine.EncodeChunks(stamp, raw) })
}

func (d driven) Served(ctx context.Context, lost migrate.Lost) (migrate.Outcome, error) {
	return d.outcome(ctx, func(stamp int64) []byte { return machine.EncodeServed(stamp, lost) })
}

func (d driven) outcome(ctx context.Context, encode func(stamp int64) []byte) (migrate.Outcome, error) {
	res, err := d.g.entry(ctx, encode)
	return res.Outcome, err
}

// Latencies returns how long client commands took here, since the replica opened.
func (g *Group) Latencies() pace.Latencies { return g.latencies.Read() }
