package txnclient

import (
	"context"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// catchUpTimeout is how long a transaction waits for this node's replica of a group.
const catchUpTimeout = 100 * time.Millisecond

// queryLocally asks this node's replica, if the query allows it. Anything but success is left
// to the leader.
func (c *cluster) queryLocally(q txn.Query, s shard.ID) (txn.Answer, bool) {
	gid := c.Group(s)
	if q.Kind != txn.Scan && !q.Local || c.ctx.Err() != nil || !c.hosts(gid) {
		return txn.Answer{}, false
	}
	if q.Local {
		q.Lease = 0 // only a leader reserves
		c.catchUp(gid, s, q.Ops[0].Key)
	}
	answers, err := c.querier.Query(c.ctx, c.dispatcher.Self(), gid, []txn.Query{q})
	if err != nil {
		return txn.Answer{}, false
	}
	return answers[0], answers[0].Code == 0 && answers[0].Verdict == txn.OK
}

// catchUp has the replica come as far as its leader, once, by a linearizable read. Otherwise it
// would often lack the previous transaction's writes. If that fails, validation finds what is stale.
func (c *cluster) catchUp(gid shard.GID, s shard.ID, key kv.Key) {
	if slices.Contains(c.caughtUp, gid) {
		return
	}
	c.caughtUp = append(c.caughtUp, gid)
	if c.dispatcher.Leads(gid) {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, catchUpTimeout)
	defer cancel()
	exists := kv.Command{Op: kv.OpExists, DB: key.DB, Args: [][]byte{[]byte(key.Name)}}
	_, _ = c.sender.ReadReplica(ctx, c.dispatcher.Self(), gid, []group.Read{{Shard: s, Command: exists}})
}
