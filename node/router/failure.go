package router

import "shardkv/internal/kv"

// A write that has failed stops the commands of its pipeline that must follow it. Otherwise a
// reader could find the id of a job whose data was never stored.

var errPipeline = kv.NewError(kv.Unavailable, "TRYAGAIN not executed, because an earlier write of the pipeline failed")

// failsPipeline says whether a write's reply stops the commands that wait for it.
func failsPipeline(code kv.ErrorCode) bool {
	return code.Retryable() || code == kv.InDoubt || code == kv.NoSpace
}

// noteWrite records the outcome of a write. A lack of space stops fewer commands than the other
// failures, so it replaces none of them. A refusal for an earlier failure is no new one.
func (c *Conn) noteWrite(err error) {
	if err == nil || err == errPipeline {
		return
	}
	code := kv.ErrorOf(err).Code
	if failsPipeline(code) && (c.failure == nil || code != kv.NoSpace) {
		c.failure = err
	}
}

// noteReply is noteWrite for any command of a round.
func (c *Conn) noteReply(cmd kv.Command, reply kv.Reply) {
	if failsPipeline(reply.Code()) && cmd.IsWrite() {
		c.noteWrite(reply.Err())
	}
}

// Refusal returns why a command must not follow the pipeline's earlier writes, or nil.
func (c *Conn) Refusal(cmd kv.Command, ordered bool) error {
	switch {
	case c.failure == nil:
		return nil
	case ordered && kv.ErrorOf(c.failure).Code == kv.NoSpace:
		if cmd.Has(kv.FlagDenyOOM) {
			return c.failure
		}
		return nil // As in Redis, commands that free space go on.
	case ordered && cmd.IsWrite(), cmd.Wakes():
		return errPipeline
	}
	return nil
}

// PipelineErr implements coordinator.Session.
func (c *Conn) PipelineErr() error {
	if c.failure != nil {
		return errPipeline
	}
	return nil
}

// FailPipeline implements coordinator.Session.
func (c *Conn) FailPipeline() { c.failure = errPipeline }

// EndPipeline implements coordinator.Session.
func (c *Conn) EndPipeline() {
	c.failure = nil
	c.ticket.Begun = false
	c.ticket.Leave() // if no other way has followed a refused one
	// No pool counts what an idle connection holds. The replies are not cleared, since the
	// caller of Do may still read them.
	c.replies = nil
}
