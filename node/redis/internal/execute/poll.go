package execute

import (
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/internal/blocking"
)

// runProbes answers items by reads if they all poll queues that are still empty, and says whether it did.
func (p *pipeline) runProbes(items []item) bool {
	c := p.conn
	if !c.poller.Idle() || c.session.pipelineErr() != nil {
		return false
	}
	options := Options{Redirect: c.options().Redirect}
	var cmds []kv.Command
	for _, it := range items {
		if !it.onData() || !blocking.Polls(it.data) {
			return false
		}
		if options.Redirect && blocking.SpansSlots(it.data.Keys()) { // it is refused, unlike its probe
			return false
		}
		cmds = append(cmds, it.data)
	}
	start := c.client.Touch()
	replies, _ := blocking.Probe(cmds, c.config.ClusterVersion(), func(probes ...kv.Command) []kv.Reply {
		return c.session.do(c.session.ctx, probes, options)
	})
	if replies == nil {
		return false
	}
	if slices.ContainsFunc(replies, blocking.Retryable) {
		c.session.open().FailPipeline()
	}
	c.stats.RanData(c.client, cmds, replies, time.Since(start))
	c.answer(replies...)
	return true
}
