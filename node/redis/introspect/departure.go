package introspect

import (
	"fmt"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/departure"
)

// followWithin is ample time to reload the slot map. A connection that still sends commands
// so long after its first -MOVED is that of a plain client, and is served again.
const followWithin = time.Second

func programOf(c *clients.Client) departure.Program {
	return departure.ProgramOf(c.IP(), c.Label().LibName)
}

// withSlotMap returns a handler that renders the topology for a client that may route by it, and records that client.
func withSlotMap(render func(view) kv.Reply) func(request) kv.Reply {
	return func(r request) kv.Reply {
		if r.client.IO != nil { // A forwarded script has no connection.
			r.config.MapReaders.Add(programOf(r.client))
		}
		v := r.routes(r.client)
		if r.hasOneMaster() && len(v.led()) == 0 {
			return kv.ErrorReply("CLUSTERDOWN this node knows no master: ask another node")
		}
		return render(v)
	}
}

// routes is the topology in which a replica stands in for an unknown leader, if it would forward.
// Without redirects, a client that read the map during an election would keep its gaps for ever.
func (n *Node) routes(c *clients.Client) view {
	v := n.topology()
	if n.hasOneMaster() {
		v.Ranges = n.oneRange(c, v.Nodes)
		return v
	}
	for i, slots := range v.Ranges {
		if _, led := v.peers[slots.Leader]; !led && !n.config.Redirect && len(slots.Replicas) > 0 {
			v.Ranges[i].Leader = slots.Replicas[0]
		}
	}
	return v
}

// HasReadMap says whether a connection may be that of a cluster client. Those use only database 0.
func (n *Node) HasReadMap(c *clients.Client) bool {
	return !n.Standalone.Load() && !c.AtSentinelPort && c.DB() == 0 && n.config.MapReaders.Has(programOf(c))
}

// SendsAway says whether a client is just being told to use another node.
func (n *Node) SendsAway(c *clients.Client) bool {
	return n.config.Departure.SendsAway(c.IP())
}

// Leave begins the last seconds of a node that leaves for good. It may be called once.
func (n *Node) Leave() { close(n.leaving) }

// Leaving returns a channel that Leave closes.
func (n *Node) Leaving() <-chan struct{} { return n.leaving }

// Redirects says whether a client is to get -MOVED because this node leaves.
func (n *Node) Redirects(c *clients.Client) bool {
	select {
	case <-n.leaving:
		first := c.FirstMoved.Load()
		return n.HasReadMap(c) && (first == nil || time.Since(*first) < followWithin)
	default:
		return false
	}
}

// Moved returns the error that sends a client to the node of a key's slot, or nil if no other node has it.
func (n *Node) Moved(c *clients.Client, key []byte) error {
	v := n.routes(c)
	slot := shard.Slot(key)
	for _, slots := range v.led() {
		if slots.First <= slot && slot <= slots.Last && slots.Leader != v.Self {
			c.FirstMoved.CompareAndSwap(nil, new(time.Now()))
			to := v.peers[slots.Leader]
			return fmt.Errorf("MOVED %d %s:%d", slot, to.Host, to.Port)
		}
	}
	return nil
}
