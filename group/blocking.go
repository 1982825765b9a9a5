package group

import (
	"shardkv/group/machine"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
)

// Available evaluates the condition of a blocked client on the published state, which
// may be stale. For a shard that is not served here it returns the group to ask, if any.
func (g *Group) Available(c condition.Condition) (elements int, ask shard.GID, err error) {
	v, p, err := g.view()
	if err != nil {
		return 0, 0, err
	}
	defer v.Close()
	s := p.View.Config().Map().Of([]byte(c.Key.Name))
	if p.View.Accepts(s) != machine.OK {
		return 0, p.View.Ask(s), nil
	}
	if p.View.Closed(s) { // The client tries again, and is refused.
		return 1, 0, nil
	}
	elements = c.Available(p.View.Keyspace(v, s), p.View.Clock())
	return elements, 0, g.answer(v.Err())
}
