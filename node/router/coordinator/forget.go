package coordinator

import (
	"sync"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// forgetAfter is how long Forget steps are gathered. It is well below recoverAfter, after
// which a decision is taken for an orphan.
const forgetAfter = 500 * time.Millisecond

// forgets holds the Forget steps of transactions that are applied everywhere, and of replies that
// have arrived. Nobody waits for those, so they need no log entry each.
type forgets struct {
	mu    sync.Mutex
	steps []txn.Step
}

// laterForgets is the txn.Cluster of a transaction's clean-up.
type laterForgets struct {
	txn.Cluster
	c *Coordinator
}

func (l laterForgets) Send(steps []txn.Step) []error {
	if len(steps) != 1 || steps[0].Kind != txn.Forget {
		return l.Cluster.Send(steps)
	}
	l.c.forgetLater(steps[0])
	return []error{nil}
}

// DropReply sends a txn.DropReply soon. If that is lost, the reply expires with its lane.
func (c *Coordinator) DropReply(place txn.ID, s shard.ID) { c.forgetLater(txn.DropReply(place, s)) }

func (c *Coordinator) forgetLater(step txn.Step) {
	f := &c.forgets
	f.mu.Lock()
	defer f.mu.Unlock()
	f.steps = append(f.steps, step)
	if len(f.steps) == 1 {
		time.AfterFunc(forgetAfter, c.flushForgets)
	}
}

func (c *Coordinator) flushForgets() {
	c.forgets.mu.Lock()
	steps := c.forgets.steps
	c.forgets.steps = nil
	c.forgets.mu.Unlock()
	if len(steps) > 0 {
		c.background(func(cluster txn.Cluster) { cluster.Send(steps) }) // see Recover
	}
}
