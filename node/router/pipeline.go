package router

import (
	"context"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
	"shardkv/node/router/lanes"
)

// pipeline cuts the commands of one Do into rounds, wherever a command must wait
// for the earlier ones.
type pipeline struct {
	c    *Conn
	cmds []kv.Command
	opt  lanes.Options
	late bool // its time was up once, and has begun anew

	// Of the round that is being gathered.
	from  int
	large bool // an MGET may be read again afterwards, and would show later writes
	round kv.Round[shard.ID]
}

// begin starts the time of a request, and makes room for its replies.
func (c *Conn) begin(ctx context.Context, commands int) {
	c.deadline.Start(ctx)
	clear(c.replies)
	c.replies = append(c.replies[:0], make([]kv.Reply, commands)...)
}

func (c *Conn) do(ctx context.Context, cmds []kv.Command, opt lanes.Options) []kv.Reply {
	if !c.r.dispatcher.KnowsKeys() && len(cmds) > 0 {
		if err := c.r.awaitConfig(ctx, firstKey(cmds[0])); err != nil {
			if slices.ContainsFunc(cmds, kv.Command.IsWrite) {
				c.FailPipeline()
			}
			return slices.Repeat([]kv.Reply{kv.ErrorOf(err).Reply()}, len(cmds))
		}
	}
	c.begin(ctx, len(cmds))
	c.shards = c.shards[:0]
	p := pipeline{c: c, cmds: cmds, opt: opt}
	for i := range cmds {
		p.add(i)
	}
	p.flush(len(cmds))
	return c.replies
}

func firstKey(cmd kv.Command) []byte {
	if keys := cmd.Keys(); len(keys) > 0 {
		return keys[0]
	}
	return nil
}

func (p *pipeline) add(i int) {
	c, cmd := p.c, p.cmds[i]
	id, one := cmd.Shard(c.r.keys())
	c.shards = append(c.shards, id)
	one = one && cmd.Oversized() == "" && !cmd.ManyRows()
	write := cmd.IsWrite()
	if !one || write && p.large || p.round.Delays(cmd, id, p.opt.Ordered) {
		p.flush(i)
		p.progress()
	}
	switch refusal := c.Refusal(cmd, p.opt.Ordered); {
	case refusal != nil:
		p.answer(i, kv.ErrorOf(refusal).Reply())
	case p.opt.Redirect && crossesSlots(cmd):
		p.answer(i, kv.ErrorReply(textCrossSlot))
	case !one && p.readsOneGroup(cmd): // in a round of its own, which orders commands only within a shard
		c.shards[i] = c.r.keys().Of(cmd.Args[0])
		p.flush(i + 1)
	case !one && hasManyKeys(cmd):
		c.writeEarlier(i)
		p.runAlone(i, request{writes: write}, func() kv.Reply { return c.manyKeys(cmd, c.replies[:i], p.opt) })
	case !one:
		c.writeEarlier(i)
		p.runAlone(i, c.weighUnbatched(p.cmds[i:i+1]), func() kv.Reply { return c.unbatched(cmd, p.opt) })
	default:
		p.round.Add(id, write)
		p.large = p.large || cmd.ValuePerKey() && len(cmd.Args)*kv.MaxValue > kv.MaxReply
	}
}

// progress gives the next round a new timeout. In an ordered pipeline, a group that is down uses up
// the time of all later commands. So they get new time once, and then wait for no group without a leader.
func (p *pipeline) progress() {
	if p.opt.Ordered && !p.late && p.c.deadline.Expired() {
		p.late = true
		p.c.deadline.Restart()
	}
	p.c.deadline.Progress()
}

// readsOneGroup says whether a replica can answer a command on several shards as one read.
func (p *pipeline) readsOneGroup(cmd kv.Command) bool {
	r := p.c.r
	if !cmd.Splittable() || cmd.IsWrite() || cmd.Oversized() != "" || p.opt.Redirect || p.c.doubts.Any() {
		return false
	}
	keys := r.keys()
	gid := r.dispatcher.Serving(keys.Of(cmd.Args[0]))
	return !slices.ContainsFunc(cmd.Args[1:], func(key []byte) bool { return r.dispatcher.Serving(keys.Of(key)) != gid })
}

// flush executes the gathered commands before end.
func (p *pipeline) flush(end int) {
	switch {
	case p.from == end:
	case p.opt.Ordered && p.round.Scattered():
		p.readInOrder(end)
	default:
		p.send(end, p.opt)
	}
}

// send executes the commands before end as one round.
func (p *pipeline) send(end int, opt lanes.Options) {
	c := p.c
	cmds, shards, replies := p.cmds[p.from:end], c.shards[p.from:end], c.replies[p.from:end]
	if p.givesUpGroup() {
		refuseAll(replies, delivery.Reason{Cause: delivery.NoLeader, Group: p.groupOf(p.from)}.Err())
	} else if err := p.serve(c.weighRound(cmds, shards, opt.ReadOnly), func() { c.round(p.from, cmds, shards, replies, opt) }); err != nil {
		refuseAll(replies, err)
	}
	p.passTo(end)
}

// serve runs a request within the pipeline's time. It returns an error only if the way has not run.
func (p *pipeline) serve(r request, way func()) error {
	return p.c.serve(p.c.deadline.Caller(), r, func(context.Context) error {
		way()
		return nil
	})
}

func refuseAll(replies []kv.Reply, err error) {
	for i := range replies {
		replies[i] = kv.ErrorOf(err).Reply()
	}
}

// givesUpGroup says whether the next round is refused at once. Reads after READONLY need no leader.
func (p *pipeline) givesUpGroup() bool {
	return p.late && !p.opt.ReadOnly && p.c.r.dispatcher.Leaderless(p.groupOf(p.from))
}

func (p *pipeline) groupOf(i int) shard.GID { return p.c.r.dispatcher.Serving(p.c.shards[i]) }

// runAlone executes a command that fits no round.
func (p *pipeline) runAlone(i int, r request, way func() kv.Reply) {
	var reply kv.Reply
	if err := p.serve(r, func() { reply = way() }); err != nil {
		reply = kv.ErrorOf(err).Reply()
	}
	p.answer(i, reply)
}

// answer gives a reply to a command that is part of no round.
func (p *pipeline) answer(i int, reply kv.Reply) {
	p.flush(i)
	p.c.replies[i] = reply
	p.passTo(i + 1)
}

// passTo notes failed writes before end, and begins a new round there.
func (p *pipeline) passTo(end int) {
	for i := p.from; i < end; i++ {
		p.c.noteReply(p.cmds[i], p.c.replies[i])
	}
	*p = pipeline{c: p.c, cmds: p.cmds, opt: p.opt, late: p.late, from: end}
}
