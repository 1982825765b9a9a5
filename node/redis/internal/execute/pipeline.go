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

// pipeline decides how the commands of a batch are grouped. It admits them in order as steps,
// and executes the steps when the batch ends or a command needs their outcome.
type pipeline struct {
	conn    *conn
	steps   []step
	weight  int          // of the steps together, as weigh has it
	decoded int64        // bytes of their RESTOREs, which may be far more than the client has sent
	cmds    []kv.Command // memory for a call of the Backend
	pages   *pageWriter

	chainLimit int  // of steps; it shrinks when a chain fails or is cut short
	notWide    bool // a wide batch of the present steps was refused, as further ones probably would be
}

// step is a command that was admitted and is not answered yet.
type step struct {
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

func (s step) onData() bool    { return s.call == nil }
func (s step) publishes() bool { return s.call != nil && s.call.cmd != nil && s.call.tx == nil }

// asSent returns a command on data as the slow log shows it.
func (s step) asSent() kv.Command {
	if s.sent != nil {
		s.data.Args = s.sent
	}
	return s.data
}

// run answers a batch.
func (p *pipeline) run(requests []resp.Request) {
	c := p.conn
	if c.client.Login.Load().Revoked() {
		c.answer(reply.Error(errNoAuth))
		c.quit = true
	}
	p.steps = withRoom(p.steps, len(requests))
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
	p.steps, p.cmds = emptied(p.steps), emptied(p.cmds)
	c.stats.Received(len(requests))
	c.client.Commands.Add(int64(len(requests)))
}

// admit turns a request into a step. A command that depends on earlier ones, or changes how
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
	p.addStep(step{data: data})
}

// addStep adds a command on data. It first executes the earlier steps if the replies could be too large together.
func (p *pipeline) addStep(s step) {
	w := weigh(s.data)
	if p.weight+w <= p.conn.io.Pace.Most() || p.flush() {
		p.steps, p.weight = append(p.steps, s), p.weight+w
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
		if k.tx, err = c.evalTransaction(cmd, args); (err == errNoScript || err == errNoFunction) && len(p.steps) > 0 && p.flush() {
			k.tx, err = c.evalTransaction(cmd, args) // it may have been loaded before the earlier steps ended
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
	if p.steps = append(p.steps, step{call: k}); k.tx != nil && k.tx.alone {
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
	if len(p.steps) == 0 {
		p.conn.answer(r)
		return
	}
	p.steps = append(p.steps, step{call: &call{outcome: outcome{reply: r}}})
}

// flush executes and answers the steps. If it says false, nothing that follows is to be answered.
func (p *pipeline) flush() bool {
	for steps := p.steps; len(steps) > 0 && !p.conn.ended(); {
		steps = steps[p.runNext(steps):]
	}
	clear(p.steps)
	p.conn.io.Account.Release(p.decoded)
	p.steps, p.weight, p.decoded = p.steps[:0], 0, 0
	p.notWide = false
	p.conn.functions.expire()
	return !p.conn.ended()
}

// runNext executes the first of some steps, and returns how many.
func (p *pipeline) runNext(steps []step) int {
	c := p.conn
	if len(steps) == len(p.steps) && p.runProbes(steps) {
		return len(steps)
	}
	n, chained := nextGroup(steps, p.chainLimit, c.config.families())
	if !p.notWide {
		if ran := p.runWide(steps, n); ran > 0 {
			return ran
		}
	}
	if !chained || c.session.pipelineErr() != nil || c.config.ClusterVersion() < version.V2 {
		p.runInTurn(steps[:n])
		return n
	}
	if !p.awaitReader() {
		return len(steps)
	}
	if ran := p.runForwarded(steps[:n]); ran > 0 {
		return ran
	}
	switch ran := c.runChain(steps[:n]); {
	case ran == 0: // another chain would probably fail too
		p.chainLimit = n / 2
		p.runInTurn(steps)
		return len(steps)
	case ran < n:
		p.chainLimit = 2 * ran
		return ran
	}
	p.chainLimit = max(p.chainLimit, 2*n)
	return n
}

// runInTurn executes steps one after the other. Commands on data that follow each other go
// to the Backend together, and so do messages to the broker.
func (p *pipeline) runInTurn(steps []step) {
	c := p.conn
	for len(steps) > 0 && !c.ended() {
		n := 1
		switch s := steps[0]; {
		case s.onData():
			n = leading(steps, step.onData)
			p.runData(steps[:n])
		case s.publishes():
			n = leading(steps, step.publishes)
			c.runPublish(steps[:n])
		case s.call.tx != nil:
			if p.runWide(steps[:1], 1) == 0 && p.runForwarded(steps[:1]) == 0 {
				c.runTransaction(s.call)
			}
		default:
			c.answer(s.call.reply)
		}
		steps = steps[n:]
	}
}

func leading(steps []step, is func(step) bool) (n int) {
	for n < len(steps) && is(steps[n]) {
		n++
	}
	return n
}

func (p *pipeline) runData(steps []step) {
	c, weight := p.conn, 0
	if !p.awaitReader() {
		return
	}
	cmds := withRoom(p.cmds, len(steps))
	for _, s := range steps {
		cmds, weight = append(cmds, s.data), weight+weigh(s.data)
	}
	start, before := c.client.Touch(), c.io.Writer.Sent()
	p.pages.cmds = cmds
	p.pages.answered = 0
	replies := c.session.do(p.pages.ctx, cmds, c.options())
	n := min(len(cmds), len(replies))
	p.pages.observe(replies[:n])
	p.pages.cmds = nil
	for i := range steps {
		cmds[i] = steps[i].asSent()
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
