package execute

import (
	"shardkv/internal/kv"
	"shardkv/node/redis/command"
)

// admitWrite waits if a command may write and its client is held. It says false if the client has got
// another master and closed the connection meanwhile, and so may have repeated the command there.
func (c *conn) admitWrite(cmd *command.Command) bool {
	writes := cmd.Flags.Has(kv.FlagWrite)
	if cmd.IsEval() || writes && cmd.Flags.Has(kv.FlagBlocking) {
		c.stats.Queueing()
	} else if !writes && !cmd.Publishes() && cmd.FullName != "exec" {
		return true
	}
	// Writing is set before the hold is looked up, so a hold that begins now sees it or is seen.
	for !c.client.Writing.Swap(true) {
		hold := c.config.Clients.HoldOf(c.client)
		// Sentinel clients begin with a handshake. Others may send a write and close at once.
		if hold == nil || c.client.Commands.Load() == 0 {
			break
		}
		c.client.Writing.Store(false)
		ended, hidden := c.io.ReadUntil(hold.Done())
		if moved, here := hold.Outcome(c.client.IP()); moved && (ended || hidden && !here) {
			return false
		}
	}
	return true
}

// sendReplies ends a batch. Clients repeat a pipeline as a whole, so its writes are in flight until its last batch.
func (c *conn) sendReplies() error {
	if !c.client.Writing.Load() {
		return c.io.Flush()
	}
	if hold := c.config.Clients.HoldOf(c.client); hold != nil && hold.AwaitsPause() {
		c.io.Poll()
	}
	continues := !c.io.Drained()
	err := c.io.Flush()
	c.client.Writing.Store(continues)
	return err
}
