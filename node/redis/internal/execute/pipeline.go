package execute

import (
	"errors"
	"fmt"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/internal/version"
	"shardkv/node/internal/command"
	"shardkv/node/redis/internal/reply"
)

// pipeline decides how the commands of a batch are grouped. It admits them in order as items,
// and executes the items when the batch ends or a command needs their outcome.
type pipeline struct {
	conn    *conn
	items   []item
	weight  int          // of the items together, as weigh has it
	decoded int64        // bytes of their RESTOREs, which may be far more than the client has sent
	cmds    []kv.Command // memory for a call of the Backend
	pages   *pageWriter

	chainLimit int  // of items; it shrinks when a chain fails or is cut short
	notWide    bool // a wide batch of the present items was refused, as further ones probably would be
}

// item is a command that was admitted and is not answered yet.
type item struct {
	data kv.Command // a command on data, if call is nil
	sent [][]byte   // the client's arguments, if data has others
	call *call
}

// call is a transaction, a PUBLISH or a queued command. One without cmd only has its reply.
type call struct {
	cmd  *command.Command
	args [][]byte
	tx   *transaction
	outcome
}

func (it item) onData() bool    { return it.call == nil }
func (it item) publishes() bool { return it.call != nil && it.call.cmd != nil && it.call.tx == nil }

// asSent returns a command on data as the slow log shows it.
func (it item) asSent() kv.Command {
	if it.sent != nil {
		it.data.Args = it.sent
	}
	return it.data
}

// run answers a batch.
func (p *pipeline) run(requests []resp.Request) {
	c := p.conn
	if c.client.Login.Load().Revoked() {
		c.answer(reply.Error(errNoAuth))
		c.quit = true
	}
	p.items = withRoom(p.items, len(requests))
	for i := 0; i < len(requests) && !c.ended(); i++ {
		if c.replies == replySkipNext {
			c.replies = replySkipThis
		}
		p.admit(&requests[i])
		if c.endCommand(requests[i].Args); c.replies == replySkipThis {
			p.flush()
			c.replies = replyOn
		}
	}
	p.flush()
	p.items, p.cmds = emptied(p.items), emptied(p.cmds)
	c.stats.Received(len(requests))
	c.client.Commands.Add(int64(len(requests)))
}

// admit turns a request into an item. A command that depends on earlier ones, or changes how
// later ones are admitted, is executed at once instead.
func (p *pipeline) admit(q *resp.Request) {
	c := p.conn
	if q.Refusal != "" {
		p.reject(nil, errors.New(q.Refusal))
		return
	}
	cmd, err := c.gate.find(q.Args, c.multi.open)
	if err == nil {
		c.config.Node.Show(c.client, cmd, q.Args)
	}
	switch {
	case err != nil:
		p.reject(cmd, err)
	case p.mustDisconnect(cmd, q.Args):
		c.quit = true
	case c.multi.open && !cmd.Flags.Has(kv.FlagEndsMulti):
		if err := c.multi.enqueue(c.gate, cmd, q.Args); err != nil {
			p.reject(cmd, err)
		} else {
			p.reply(replyQueued)
		}
	case cmd.OnData:
		p.addData(cmd, q.Args)
	default:
		p.addCall(cmd, q.Args)
	}
}

func (p *pipeline) addData(cmd *command.Command, args [][]byte) {
	c := p.conn
	data, err := c.gate.parse(c.client.DB(), cmd, args)
	if err != nil {
		p.reject(cmd, err)
		return
	}
	if _, blocks := data.Timeout(); blocks && c.config.Waiters != nil {
		if p.flush() {
			c.block(data)
		}
		return
	}
	c.track(data, c.tracks())
	if c.needsTransaction(data) {
		if p.flush() && p.awaitReader() {
			c.runAsTransaction(data)
		}
		return
	}
	if data.Op == kv.OpRestore {
		p.addRestore(cmd, data, args)
		return
	}
	p.addItem(item{data: data})
}

// addItem adds a command on data. It first executes the earlier items if the replies could be too large together.
func (p *pipeline) addItem(it item) {
	w := weigh(it.data)
	if p.weight+w <= p.conn.io.Pace.Most() || p.flush() {
		p.items, p.weight = append(p.items, it), p.weight+w
	}
}

// weigh is how many values, each up to kv.MaxValue, a command's reply may hold:
// a batch of MGETs, whose replies are in memory together, must not be larger
// than one of GETs, and one of SETs need not be small. A DEL of several keys counts
// likewise, since they are executed one after the other within one client timeout.
func weigh(c kv.Command) int {
	switch {
	case c.ValuePerKey(), c.Splittable() && c.IsWrite() && len(c.Args) > 1:
		return min(len(c.Args), kv.MaxReply/kv.MaxValue)
	case c.IsWrite() && !c.Alone():
		return 0
	}
	return 1
}

func (p *pipeline) addCall(cmd *command.Command, args [][]byte) {
	c := p.conn
	if err := cmd.Authorize(c.client.User(), args); err != nil {
		if cmd.FullName == "exec" { // As in Redis, a refused EXEC ends its transaction.
			c.multi.end()
			err = fmt.Errorf("%s%w", textAbortBecause, err)
		}
		p.reject(cmd, err)
		return
	}
	k, err := &call{cmd: cmd, args: args}, error(nil)
	switch {
	case cmd.Publishes():
		k.outcome, err = publication(args)
	case cmd.FullName == "exec":
		if k.tx, err = c.multi.transaction(c.gate); err == nil {
			c.findFunctions(k.tx)
		}
	case cmd.IsEval():
		if k.tx, err = c.evalTransaction(cmd, args); (err == errNoScript || err == errNoFunction) && len(p.items) > 0 && p.flush() {
			k.tx, err = c.evalTransaction(cmd, args) // it may have been loaded before the earlier items ended
		}
	case cmd.Flags.Has(kv.FlagBlocking):
		if p.flush() {
			c.wait(cmd, args)
		}
		return
	default:
		if cmd.FullName == "multi" || isCaching(cmd) || p.flush() {
			p.reply(c.runRecorded(cmd, args))
		}
		return
	}
	if err != nil {
		c.stats.Ran(c.client, cmd, args, reply.Error(err), 0)
		p.reply(reply.Error(err))
		return
	}
	if k.tx != nil {
		k.tx.tracked = c.tracksTransaction(k.tx)
	}
	if p.items = append(p.items, item{call: k}); k.tx != nil && k.tx.alone {
		p.flush()
	}
}

// reject refuses a command before its execution, which aborts an open MULTI. cmd is nil for
// an unknown one.
func (p *pipeline) reject(cmd *command.Command, err error) {
	c := p.conn
	if cmd != nil {
		c.stats.Rejected(cmd)
	}
	c.config.Node.LogDenial(c.client, c.multi.context(), err)
	c.multi.refuse(err)
	if err == errExecArity {
		c.multi.end()
	}
	if p.reply(reply.Error(err)); err == errHTTP {
		p.flush()
		c.quit = true
	}
}

// reply answers a command that needs no execution, once those before it are answered.
func (p *pipeline) reply(r kv.Reply) {
	if len(p.items) == 0 {
		p.conn.answer(r)
		return
	}
	p.items = append(p.items, item{call: &call{outcome: outcome{reply: r}}})
}

// flush executes and answers the items. If it says false, nothing that follows is to be answered.
func (p *pipeline) flush() bool {
	for items := p.items; len(items) > 0 && !p.conn.ended(); {
		items = items[p.runNext(items):]
	}
	clear(p.items)
	p.conn.io.Account.Release(p.decoded)
	p.items, p.weight, p.decoded = p.items[:0], 0, 0
	p.notWide = false
	p.conn.functions.expire()
	return !p.conn.ended()
}

// runNext executes the first of some items, and returns how many.
func (p *pipeline) runNext(items []item) int {
	c := p.conn
	if len(items) == len(p.items) && p.runProbes(items) {
		return len(items)
	}
	n, chained := nextGroup(items, p.chainLimit, c.config.families())
	if !p.notWide {
		if ran := p.runWide(items, n); ran > 0 {
			return ran
		}
	}
	if !chained || c.session.pipelineErr() != nil || c.config.ClusterVersion() < version.V2 {
		p.runInTurn(items[:n])
		return n
	}
	if !p.awaitReader() {
		return len(items)
	}
	if ran := p.runForwarded(items[:n]); ran > 0 {
		return ran
	}
	switch ran := c.runChain(items[:n]); {
	case ran == 0: // another chain would probably fail too
		p.chainLimit = n / 2
		p.runInTurn(items)
		return len(items)
	case ran < n:
		p.chainLimit = 2 * ran
		return ran
	}
	p.chainLimit = max(p.chainLimit, 2*n)
	return n
}

// runInTurn executes items one after the other. Commands on data that follow each other go
// to the Backend together, and so do messages to the broker.
func (p *pipeline) runInTurn(items []item) {
	c := p.conn
	for len(items) > 0 && !c.ended() {
		n := 1
		switch it := items[0]; {
		case it.onData():
			n = leading(items, item.onData)
			p.runData(items[:n])
		case it.publishes():
			n = leading(items, item.publishes)
			c.runPublish(items[:n])
		case it.call.tx != nil:
			if p.runWide(items[:1], 1) == 0 && p.runForwarded(items[:1]) == 0 {
				c.runTransaction(it.call)
			}
		default:
			c.answer(it.call.reply)
		}
		items = items[n:]
	}
}

func leading(items []item, is func(item) bool) (n int) {
	for n < len(items) && is(items[n]) {
		n++
	}
	return n
}

func (p *pipeline) runData(items []item) {
	c, weight := p.conn, 0
	if !p.awaitReader() {
		return
	}
	cmds := withRoom(p.cmds, len(items))
	for _, it := range items {
		cmds, weight = append(cmds, it.data), weight+weigh(it.data)
	}
	start, before := c.client.Touch(), c.io.Writer.Sent()
	p.pages.cmds = cmds
	p.pages.answered = 0
	replies := c.session.do(p.pages.ctx, cmds, c.options())
	n := min(len(cmds), len(replies))
	p.pages.observe(replies[:n])
	p.pages.cmds = nil
	for i := range items {
		cmds[i] = items[i].asSent()
	}
	c.stats.RanData(c.client, cmds[:n], replies, time.Since(start))
	c.answer(replies[p.pages.answered:n]...)
	if n < len(cmds) {
		c.answer(reply.Errorf("ERR internal error: %d replies to %d commands", n, len(cmds)))
		c.quit = true
	}
	c.io.Pace.Record(len(cmds), weight, c.io.Writer.Sent()-before)
	clear(cmds)
	p.cmds = cmds[:0]
}

// awaitReader holds commands back after large replies, and says whether anybody is there for more.
func (p *pipeline) awaitReader() bool {
	c := p.conn
	if c.io.Pace.Large() && (c.config.Closing.Load() || c.io.Pace.Hold() != nil) {
		c.quit = true
	}
	return !c.quit
}
