package group

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/migrate"
	"shardkv/migrate/driver"
)

// Chunks hands out pieces of shards that the group lost, as machine.View.Chunks
// does; any replica may, once the leader has prepared them. A *machine.RefusedError
// says why not. maxBytes may be driver.FrozenOnly.
func (g *Group) Chunks(ctx context.Context, list []migrate.Place, maxBytes int) ([]machine.Chunk, error) {
	if maxBytes == driver.FrozenOnly {
		view := g.published.Load().View
		list = slices.DeleteFunc(slices.Clone(list), func(at migrate.Place) bool { return view.Shard(at.Shard).Status != migrate.BePulling })
		if maxBytes = machine.ChunkBytes; len(list) == 0 {
			return nil, &machine.RefusedError{Outcome: migrate.Early}
		}
	} else if err := g.prepare(ctx, list, maxBytes); err != nil {
		return nil, err
	}
	v, p, err := g.view()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	if g.replica.Term()/consensus.GenerationTerms > p.View.Repair().Generation {
		// A survivor first applies entries that were never committed, so its journal may differ.
		return nil, &machine.RefusedError{Outcome: migrate.Early}
	}
	chunks, err := p.View.Chunks(v, list, maxBytes)
	for _, c := range chunks {
		g.backlogs.Sent(c)
	}
	return chunks, errors.Join(err, g.answer(v.Err()))
}

// prepare has the leader freeze the shards that Chunks is about to complete, or
// start the journal of a larger one.
func (g *Group) prepare(ctx context.Context, list []migrate.Place, maxBytes int) error {
	if !g.replica.Status().Ready {
		return nil
	}
	if err := g.raiseVersion(ctx); err != nil {
		return err
	}
	v, p, err := g.view()
	if err != nil {
		return err
	}
	encode := p.View.Prepare(v, list, maxBytes, migrate.Journal{ID: rand.Uint64() | 1, Limit: machine.JournalBytes})
	v.Close()
	if err := g.answer(v.Err()); err != nil || encode == nil {
		return err
	}
	if _, err = g.entry(ctx, encode); err != nil {
		return fmt.Errorf("prepare the move of shard %d: %w", list[0].Shard, err)
	}
	return nil
}

// Drop tells the group that the new owner holds all of these shards. Leader
// only.
func (g *Group) Drop(ctx context.Context, lost migrate.Lost) (migrate.Outcome, error) {
	res, err := g.entry(ctx, func(stamp int64) []byte { return machine.EncodeDrop(stamp, lost) })
	if err != nil {
		return migrate.Early, fmt.Errorf("drop shards %v: %w", lost.Shards, err)
	}
	return res.Outcome, nil
}
