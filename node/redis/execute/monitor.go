package execute

import (
	"context"

	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

// monitor is MONITOR. Its lines are written like messages, between the replies.
func (c *conn) monitor([][]byte) kv.Reply {
	if c.endMonitor != nil {
		return reply.OK
	}
	ctx, cancel := context.WithCancel(c.session.ctx)
	feeds, cmd := c.config.Node.Monitor(ctx), command.Lookup([]byte("monitor"))
	c.pushes.start()
	c.endMonitor = cancel
	c.client.Monitoring.Store(true)
	c.pushes.others.Go(func() {
		for lines, ok := feeds.Next(ctx); ok; lines, ok = feeds.Next(ctx) {
			c.pushes.pause()
			switch {
			case ctx.Err() != nil: // RESET has been answered
			case cmd.Authorize(c.client.User(), nil) != nil: // a reload or AUTH has changed the rights
				c.io.Interrupt()
			default:
				for _, line := range lines {
					c.io.Writer.Reply(kv.StatusReply(line))
				}
				if c.io.Flush() != nil {
					c.io.Abort()
				}
			}
			c.pushes.resume()
		}
	})
	return reply.OK
}

func (c *conn) stopMonitor() {
	if c.endMonitor != nil {
		c.endMonitor()
		c.endMonitor = nil
		c.client.Monitoring.Store(false)
	}
}
