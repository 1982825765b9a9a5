package blocking

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/kv/stream"
)

// call is a Request in progress.
type call struct {
	Request
	arrival
	ws    *Waiters
	conds []condition.Condition

	spread    bool // its keys are in several slots, so reading them takes a transaction
	unchecked bool // it has queued without reading them
}

// firstAttempt is not cut short by the command's timeout, or a short one would overtake.
func (c *call) firstAttempt(ctx context.Context) kv.Reply {
	if !c.Command.IsWrite() { // XREAD takes nothing from others
		if reply := c.resolveLastIDs(); reply.Kind == kv.Error {
			return reply
		}
		c.conds = condition.Of(c.Command)
		return c.Exec(c.Command)[0]
	}
	c.conds = condition.Of(c.Command)
	c.spread = c.ws.routes.Config().Families.Spans(condition.Sources(c.Command))
	return c.attemptInTurn(ctx, c.spread)
}

// lastAttempt returns the reply of a command whose timeout has passed.
func (c *call) lastAttempt(ctx context.Context) kv.Reply {
	if !c.unchecked {
		return timedOut
	}
	reply := timedOut
	c.ws.checks.ensure(ctx, keySetOf(c.conds), c.since, func() { reply = c.attemptInTurn(ctx, false) })
	if empty(reply) || Retryable(reply) && ctx.Err() != nil {
		return timedOut
	}
	return reply
}

// attemptInTurn lets the waiting clients pop, and then runs the command unless a read shows that
// there is nothing for it. With mayQueue, a client that would stand behind others skips the read.
func (c *call) attemptInTurn(ctx context.Context, mayQueue bool) kv.Reply {
	for range yieldRounds {
		var keys keyStates
		if c.Yield {
			keys = c.ws.yield(ctx, c.conds)
		}
		if c.Yield && ctx.Err() != nil {
			return timedOut
		}
		behind := keys.contested > 0 && keys.drained
		if behind && mayQueue && c.consumerIsIdle() {
			c.unchecked = true
			return kv.Reply{}
		}
		behind = behind || keys.contested == len(c.conds)
		if !c.Idle && !behind && !keys.drained {
			break
		}
		began := time.Now()
		replies, found := Probe([]kv.Command{c.Command}, c.Exec)
		if found == condition.Nothing {
			return c.record(replies[0], began)
		}
		if found != condition.Elements || !behind { // otherwise they have just arrived, for those who wait
			break
		}
	}
	return c.attempt()
}

// consumerIsIdle marks the consumer of an XREADGROUP as seen. It returns false if the command
// has to run even when others get all new entries.
func (c *call) consumerIsIdle() bool {
	probes := stream.ProbeEach(c.Command)
	if len(probes) == 0 {
		return true
	}
	return !slices.ContainsFunc(c.Exec(probes...), func(answer kv.Reply) bool {
		reply, found := condition.Interpret(c.Command, answer)
		return found == condition.Unknown || !empty(reply)
	})
}

func (c *call) attempt() kv.Reply {
	began := time.Now()
	return c.record(c.Exec(c.Command)[0], began)
}

// record shares an empty reply with the other clients of the same keys, and returns it.
func (c *call) record(reply kv.Reply, began time.Time) kv.Reply {
	if c.spread && empty(reply) {
		c.ws.checks.add(keySetOf(c.conds), began)
	}
	return reply
}
