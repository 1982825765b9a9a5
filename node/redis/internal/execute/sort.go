package execute

import (
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/generic"
	"shardkv/internal/version"
	"shardkv/node/internal/coordinator"
	"shardkv/node/redis/internal/reply"
)

// needsTransaction says whether a command on data must be executed at this node. A SORT with patterns
// reads keys that it does not name, and before version 4 a leader may not know HSCAN's NOVALUES.
func (c *conn) needsTransaction(cmd kv.Command) bool {
	if _, ok := generic.AsPatternSort(cmd); ok {
		return true
	}
	return c.config.ClusterVersion() < version.V4 && cmd.NewOption().Name == kv.NoValues
}

// runAsTransaction executes and answers a command on data as a transaction of its own.
func (c *conn) runAsTransaction(cmd kv.Command) {
	var p kv.Reply
	start, before := c.client.Touch(), c.io.Writer.Sent()
	request := coordinator.Request{Keys: cmd.AllKeys(), ReadOnly: !cmd.IsWrite()}
	if _, err := c.transact(request, func(s *scope) { p = s.keep(s.exec(cmd)) }); err != nil {
		p = reply.Error(err)
	}
	c.stats.RanData(c.client, []kv.Command{cmd}, []kv.Reply{p}, time.Since(start))
	c.answer(p)
	c.io.Pace.Record(1, weigh(cmd), c.io.Writer.Sent()-before)
}

// sort checks the user's rights for each key that the patterns name.
func (s *scope) sort(sort generic.PatternSort) kv.Reply {
	return sort.Run(func(part kv.Command) kv.Reply {
		if err := s.conn.client.User().Check(part); err != nil {
			return reply.Error(err)
		}
		p := s.exec(part)
		if !s.take(argsSize(part.Args) + p.Footprint()) {
			return reply.Error(s.err)
		}
		return p
	})
}
