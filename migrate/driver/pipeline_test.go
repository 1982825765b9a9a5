package driver

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// live are donors that send all rows of a shard in its first chunk, and the changes in a second one.
type live struct{ *groups }

func (l live) Chunks(ctx context.Context, gid shard.GID, _ uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	_, chunks, err := l.groups.Chunks(ctx, gid, 1, list[:1], maxBytes)
	if err != nil {
		return nil, nil, err
	}
	c := &chunks[0]
	c.Next = migrate.Cursor{Num: c.From.Num, Phase: migrate.CatchUp, Journal: 1}
	c.Last = c.From.Begun()
	return machine.AppendChunks(nil, chunks), chunks, nil
}

// If this fails, small shards move far below the rate wherever commits are slow, and configs pile up.
func TestNextPullOverlapsTheLastCommits(t *testing.T) {
	const shards, commit = 60, 50 * time.Millisecond
	for _, c := range []struct {
		name    string
		donors  func(*groups) Donors
		commits time.Duration // of one shard, at both groups
	}{
		{"frozen", func(g *groups) Donors { return g }, 2},
		{"live", func(g *groups) Donors { return live{g} }, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGroups(1, slices.Repeat([]shard.GID{2}, shards), slices.Repeat([]shard.GID{1}, shards))
			g.room = 1
			g.call = func(ctx context.Context, _ shard.GID) error {
				wake.Sleep(ctx, commit)
				return ctx.Err()
			}
			_, stop := g.start(t, 2)
			defer stop()
			_, stop = g.start(t, 1, func(config *Config) { config.Donors = c.donors(g) })
			defer stop()
			inTurn := shards * c.commits * commit / DefaultPulls
			pass(inTurn * 2 / 3)
			if !g.settled(1, 2) {
				t.Errorf("%s: the move takes over two thirds of %v", c.name, inTurn)
			}
		})
	}
}

func TestStalledRecipientFreezesFewShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(1, slices.Repeat([]shard.GID{2}, 20), slices.Repeat([]shard.GID{1}, 20))
		g.room = 1
		var proposed atomic.Int64
		g.call = func(ctx context.Context, gid shard.GID) error {
			if gid == 1 {
				proposed.Add(1)
				<-ctx.Done()
			}
			return ctx.Err()
		}
		_, stop := g.start(t, 2)
		defer stop()
		_, stop = g.start(t, 1, func(c *Config) { c.Pulls = 1 })
		defer stop()
		pass(askTimeout / 2)
		if n := proposed.Load(); n != pipelineDepth {
			t.Errorf("%d shards wait for their commit, want %d", n, pipelineDepth)
		}
	})
}
