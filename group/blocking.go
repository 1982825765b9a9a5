package group

import (
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
)

// Available evaluates the condition of a blocked client on the published state, which
// may be stale. For a shard that is not served here it returns the group to ask, if any.
func (g *Group) Available(c condition.Condition) (clients int, ask shard.GID, err error) {
	v, p, err := g.view()
	if err != nil {
		return 0, 0, err
	}
	defer v.Close()
	s := shard.Of([]byte(c.Key.Name), p.view.Shards())
	if p.view.Accepts(s) != machine.OK {
		return 0, p.view.Ask(s), nil
	}
	clients = c.Available(p.view.Keyspace(v, s), p.view.Clock())
	return clients, 0, g.answer(v.Err())
}

// noteSignal keeps a key until its write is published.
func (g *Group) noteSignal(key []byte) { g.signaled = append(g.signaled, kv.Hash48(key)) }

// signal calls Config.Signal for the step from last to p. Shards change only if owed is set.
func (g *Group) signal(last, p *published, owed bool) {
	moved := last == nil || owed && !sameRoutes(last.view, p.view)
	if g.cfg.Signal != nil && (moved || len(g.signaled) > 0) {
		g.cfg.Signal(g.signaled, moved)
	}
	g.signaled = g.signaled[:0]
}

func sameRoutes(a, b *machine.View) bool {
	for s := range shard.ID(b.Shards()) {
		if a.Accepts(s) != b.Accepts(s) || a.Ask(s) != b.Ask(s) {
			return false
		}
	}
	return true
}
