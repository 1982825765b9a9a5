package router

import (
	"context"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Start begins what Do does for a pipeline of one command, and does not wait for its outcome.
// What may take several turns it leaves to Do, and says false.
// ready is called once, by any goroutine, perhaps before Start has returned; it must not wait,
// nor call the Conn. Then Finish has its turn.
func (c *Conn) Start(ctx context.Context, cmd kv.Command, opt Options, ready func()) bool {
	id, one := cmd.Shard(c.r.cfg.Shards)
	if !one || cmd.Op == kv.OpMGet {
		return false
	}
	c.setAlarms(ctx)
	w := c.begin([]kv.Command{cmd}, []shard.ID{id}, mode{Options: opt})
	if !c.timeIsUp() {
		c.submit(w)
		w.kick()
	}
	c.started, c.bell.ready = w, ready
	c.arm(w)
	return true
}

// Finish returns the reply to the command of Start, and does not wait. It says false if it is
// too early after all, as when the time of an earlier command has run out: then ready is
// called once more.
func (c *Conn) Finish() (kv.Reply, bool) {
	w := c.started
	finished := w.call.over()
	if !finished && !c.timeIsUp() {
		c.arm(w)
		return kv.Reply{}, false
	}
	var reply [1]kv.Reply
	c.started = nil
	c.end(w, finished, reply[:])
	return reply[0], true
}

// arm has the next ring go to ready, and makes up for one that came before.
func (c *Conn) arm(w *work) {
	w.call.mu.Lock() // once that ring has come, w may be recycled
	c.bell.armed.Store(true)
	finished := w.call.left == 0
	w.call.mu.Unlock()
	if finished || c.timeIsUp() {
		c.bell.ring()
	}
}
