package router

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wave"
	"shardkv/node/local/budget"
	"shardkv/node/router/lanes"
)

// minWindow is the fewest reads that are tried at one instant, however few the last try has answered.
const minWindow = 16

// readInOrder executes reads on several shards, so that none sees an older state than one before it.
//
// A replica executes the reads of a segment in their order, so one group needs one round. Reads of
// several groups are sent side by side with marks, and hold for one instant as far as their keys are
// unchanged. The first whose key has changed is read again, and so are all later ones. A window
// keeps a pipeline with many busy keys from sending its whole rest each time.
func (p *pipeline) readInOrder(end int) {
	if p.opt.ReadOnly && p.c.r.cfg.MaxStaleness > 0 { // Stale reads have no order to keep.
		p.send(end, lanes.Options{ReadOnly: true})
		return
	}
	window := wave.MaxKeys
	for first := p.from; p.from < end; {
		if p.from > first {
			p.progress()
		}
		if p.endOfGroup(end) < end {
			answered := p.readAtOneInstant(min(p.from+window, end))
			window = max(2*answered, minWindow)
			p.progress()
		}
		if p.from < end {
			p.readInGroup(p.endOfGroup(end))
		}
	}
}

// readInGroup answers at least one of the reads before end, which are one segment. The first that
// is handed back takes its other ways alone, so that a locked key fails no read of another shard.
func (p *pipeline) readInGroup(end int) {
	c := p.c
	if end-p.from > 1 && !p.givesUpGroup() {
		cmds, shards, replies := p.cmds[p.from:end], c.shards[p.from:end], c.replies[p.from:end]
		if err := p.serve(c.weighRound(cmds, shards, p.opt.ReadOnly), func() { c.send(cmds, shards, replies, p.opt) }); err != nil {
			refuseAll(replies, err)
		}
		p.passTo(p.from + finalReplies(replies))
		end = min(p.from+1, end)
	}
	if p.from < end {
		p.send(end, p.opt)
	}
}

// finalReplies returns how many of the first reads need not be sent again.
func finalReplies(replies []kv.Reply) int {
	n := slices.IndexFunc(replies, func(reply kv.Reply) bool { return lanes.HandedBack(reply) || kv.IsTooLarge(reply) })
	if n < 0 {
		return len(replies)
	}
	return n
}

// endOfGroup returns where the next reads that can be one segment end. They are those of one group,
// except that a shard with a write in doubt must not hold up the reads before it.
func (p *pipeline) endOfGroup(end int) int {
	c := p.c
	first, gid := c.shards[p.from], p.groupOf(p.from)
	for i := p.from + 1; i < end; i++ {
		if id := c.shards[i]; id != first && (p.groupOf(i) != gid || c.doubts.Unfenced(id) || c.doubts.Unfenced(first)) {
			return i
		}
	}
	return end
}

// readAtOneInstant answers the first of the reads before end, and returns how many. That may be none.
func (p *pipeline) readAtOneInstant(end int) int {
	c := p.c
	if !c.r.hasWaves() || p.late || c.orderedReads.Skip() {
		return 0
	}
	cmds, shards, replies := p.cmds[p.from:end], c.shards[p.from:end], c.replies[p.from:end]
	read, ok := wave.Divide(cmds, c.r.keys(), c.r.dispatcher.Serving)
	if !ok || len(read.Parts) != len(cmds) { // A move can divide a command.
		return 0
	}
	var lookups []kv.Lookups
	if err := p.serve(c.weighRound(cmds, shards, false), func() { lookups = c.lanes.RunSpanning(&read, replies) }); err != nil {
		p.late = true // One group is overloaded or down, and the others need not fail with it.
		c.deadline.Restart()
		return 0
	}
	n := finalReplies(replies)
	p.keep(n, end, lookups)
	return n
}

// keep accepts the first n replies of a try, and drops the others before end.
func (p *pipeline) keep(n, end int, lookups []kv.Lookups) {
	c := p.c
	for i := p.from; i < p.from+n; i++ {
		c.r.record(p.cmds[i], c.shards[i])
	}
	c.r.countLookups(lookups[:n])
	dropped := c.replies[p.from+n : end]
	for _, reply := range dropped {
		if reply.Kind != kv.Error {
			budget.From(c.deadline.Caller()).Shrink(int64(reply.Footprint()))
		}
	}
	clear(dropped)
	if n > 1 {
		c.orderedReads.Succeeded()
	} else {
		c.orderedReads.Failed()
	}
	p.passTo(p.from + n)
}
