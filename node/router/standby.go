package router

import (
	"context"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/lanes"
)

// DoInShards executes commands of a standby, each in its shard and in any order. Unlike Do, it never
// turns to a transaction, which a closed shard would refuse. A command that is answered with
// a number other than 0 is repeated. The first error reply becomes the error.
func (c *Conn) DoInShards(ctx context.Context, cmds []kv.Command, shards []shard.ID) ([]kv.Reply, error) {
	if err := c.r.awaitConfig(ctx, nil); err != nil {
		return nil, err
	}
	c.deadline.Start(ctx)
	replies := make([]kv.Reply, len(cmds))
	left := make([]int, len(cmds))
	for i := range left {
		left[i] = i
	}
	for pause := delivery.FirstPause; ; pause = min(2*pause, longestRetryPause) {
		var again []int
		advanced := false
		for n, reply := range c.sendSome(cmds, shards, left) {
			i := left[n]
			replies[i] = reply
			switch {
			case lanes.HandedBack(reply):
				cmds[i].Large = cmds[i].Large || reply.Code() == kv.Deferred
				again = append(again, i)
			case reply.Kind == kv.Error:
				return nil, reply.Err()
			case reply.Kind == kv.Int && reply.Int != 0:
				advanced = advanced || reply.Int == kv.FlushBehind
				again = append(again, i)
			}
		}
		if len(again) == 0 {
			return replies, nil
		}
		if advanced {
			pause = delivery.FirstPause
		}
		if advanced || len(again) < len(left) {
			c.deadline.Progress()
		}
		left = again
		c.deadline.Sleep(pause)
		if c.deadline.Expired() {
			return nil, delivery.Reason{Cause: delivery.Locked}.Err()
		}
	}
}

// sendSome runs the commands at some indexes on the lanes.
func (c *Conn) sendSome(cmds []kv.Command, shards []shard.ID, at []int) []kv.Reply {
	some := make([]kv.Command, len(at))
	places := make([]shard.ID, len(at))
	for n, i := range at {
		some[n] = cmds[i]
		places[n] = shards[i]
	}
	replies := make([]kv.Reply, len(at))
	c.send(some, places, replies, lanes.Options{Async: true})
	return replies
}
