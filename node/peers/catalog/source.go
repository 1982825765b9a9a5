package catalog

import (
	"slices"
	"sync"
	"sync/atomic"

	"shardkv/node/peers/calls"
	"shardkv/node/peers/topology"
)

// ctrlers lists the nodes that may hold ctrler state: this one, the leader, then
// the others that answer. If this node's replica is behind the leader's report, the leader
// comes first: a replica that was removed never catches up.
func ctrlers(c *calls.Caller) []string {
	t := c.Table()
	var nodes []string
	own, held := c.Host.Ctrler()
	if held {
		nodes = append(nodes, c.Self)
	}
	if l := t.Leaders[0]; l != "" && l != c.Self {
		nodes = append(nodes, l)
		if held && slices.ContainsFunc(t.Holders[0], func(h topology.Held) bool { return h.Node == l && h.Applied > own.Status().Applied }) {
			slices.Reverse(nodes)
		}
	}
	for _, h := range t.Holders[0] {
		if !slices.Contains(nodes, h.Node) && h.Node != c.Self {
			nodes = append(nodes, h.Node)
		}
	}
	for id, n := range t.Nodes {
		if n.Ctrler && n.Reachable() && id != c.Self && !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// rewinds keeps what was fetched before a recovery of the ctrler from being stored after it.
type rewinds struct {
	mu    sync.Mutex // also guards the state of the type that embeds it
	count atomic.Uint64
}

// unlessRewound is called before a fetch. The function that it returns calls store under
// the lock, unless there was a rewind meanwhile.
func (r *rewinds) unlessRewound() func(store func()) bool {
	before := r.count.Load()
	return func(store func()) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.count.Load() != before {
			return false
		}
		store()
		return true
	}
}

// rewind calls forget under the lock.
func (r *rewinds) rewind(forget func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count.Add(1)
	forget()
}
