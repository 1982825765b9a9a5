package router

import (
	"context"

	"shardkv/internal/kv"
)

// Start executes one command in a new goroutine, and calls ready once Finish has
// its reply. It returns false, and does nothing, for MGET and for a command over
// several shards.
//
// Deprecated: use Do.
func (c *Conn) Start(ctx context.Context, cmd kv.Command, opt Options, ready func()) bool {
	if _, one := cmd.Shard(c.r.keys()); !one || cmd.ValuePerKey() {
		return false
	}
	async := opt.forLanes()
	async.Async = true
	go func() {
		c.started.Store(&c.do(ctx, []kv.Command{cmd}, async)[0])
		ready()
	}()
	return true
}

// Finish returns the reply to the command of Start; false if there is none yet.
//
// Deprecated: use Do.
func (c *Conn) Finish() (kv.Reply, bool) {
	if reply := c.started.Swap(nil); reply != nil {
		return *reply, true
	}
	return kv.Reply{}, false
}
