package execute

import (
	"strings"

	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

// checkDeparture decides whether the next batch gets -MOVED because the node leaves. Clients
// repeat a pipeline or a transaction only as a whole, so the choice never changes within one.
func (c *conn) checkDeparture() {
	if !c.multi.open && len(c.multi.watches.list) == 0 {
		c.redirected = c.replies == replyOn && c.config.Node.Redirects(c.client)
	}
}

// moved returns the -MOVED for a command of a redirected batch, or nil if it has no key or channel.
func (c *conn) moved(cmd *command.Command, args [][]byte) error {
	var keys [][]byte
	switch {
	case cmd.OnData:
		if data, err := cmd.Parse(args); err == nil {
			keys = data.Keys()
		}
	case cmd.IsEval():
		keys, _ = command.EvalKeys(args) // Its execution reports a bad count.
	case cmd.Publishes(), cmd.FullName == "watch", cmd.FullName == "ssubscribe":
		keys = args[1:]
	}
	if len(keys) == 0 {
		return nil
	}
	return c.config.Node.Moved(c.client, keys[0])
}

func isMoved(err error) bool { return strings.HasPrefix(err.Error(), "MOVED ") }

// endShardSubscriptions does what Redis does when a slot moves, so that node-redis subscribes
// elsewhere. Other clients do that when the connection closes.
func (p *pushes) endShardSubscriptions() {
	if !p.client.IsNodeRedis() || !p.node.Redirects(p.client) {
		return
	}
	p.pause()
	defer p.resume()
	for _, name := range p.subscriber.Names(pubsub.ShardChannel) {
		p.subscriber.Unsubscribe(pubsub.ShardChannel, name)
		p.subscriber.Drain(p.write)
		p.client.IO.Reply(p.confirmation(pubsub.ShardChannel, "unsubscribe", reply.Text(name)))
	}
}
