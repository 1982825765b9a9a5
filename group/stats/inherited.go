package stats

import (
	"context"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/store"
)

// countInherited counts what earlier leaders pulled of shards, up to the cursors at which this one
// began. A cursor alone does not tell, since keys and their elements come in separate passes.
// The next call goes on where ctx ends this one. The caller holds c.sampler.mu.
func (c *Counts) countInherited(ctx context.Context, began map[shard.ID]migrate.Cursor) {
	tallies := map[shard.ID]machine.CopyTally{}
	for s, cursor := range began {
		t := c.inheritedTally(s, cursor)
		for !t.Done && ctx.Err() == nil {
			if !c.countCopyPage(s, &t) {
				break
			}
		}
		tallies[s] = t
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inherited = tallies
}

// countCopyPage continues a tally, and returns false if that pull is over or its rows cannot be read.
func (c *Counts) countCopyPage(s shard.ID, t *machine.CopyTally) bool {
	next := *t
	pulling := false
	err := c.Source.Read(func(view *machine.View, r *store.View) {
		h := view.Shard(s)
		pulling = h.Status == migrate.Pulling && h.Num == t.Until.Num
		if pulling {
			view.CountCopy(r, s, &next, countRows, countBytes)
		}
	})
	if err != nil || !pulling {
		return false
	}
	*t = next
	return true
}

func (c *Counts) inheritedTally(s shard.ID, cursor migrate.Cursor) machine.CopyTally {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t, ok := c.inherited[s]; ok && t.Until == cursor {
		return t
	}
	return machine.CopyTally{Until: cursor}
}

// Inherited returns the bytes of a shard that lie before a cursor, once Recount has counted them.
func (c *Counts) Inherited(s shard.ID, cursor migrate.Cursor) (bytes int64, ok bool) {
	t := c.inheritedTally(s, cursor)
	return t.Bytes, t.Done
}
