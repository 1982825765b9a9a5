package execute

import (
	"cmp"
	"errors"
	"fmt"

	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/node/redis/command"
	"shardkv/node/redis/plan"
	"shardkv/node/redis/reply"
)

// pipeline admits the commands of a batch in order as items. It executes the items
// when the batch ends or a command needs their outcome.
type pipeline struct {
	conn    *conn
	items   []item
	weight  int          // of the items together
	decoded int64        // bytes of their RESTOREs, which may be far more than the client has sent
	cmds    []kv.Command // memory for a call of the Backend
	pages   *pageWriter
	history plan.History
}

// item is a command that was admitted and is not answered yet.
type item struct {
	data kv.Command // a command on data, if call is nil
	sent [][]byte   // the client's arguments, if data has others
	call *call

	anchor *kv.Key // set if data should queue with the scripts that use its key
}

// call is a transaction, a PUBLISH or a queued command. One without cmd only has its reply.
type call struct {
	cmd  *command.Command
	args [][]byte
	tx   *transaction
	outcome
}

func (it item) onData() bool { return it.call == nil }

func (it item) script() *evalCall {
	if it.onData() || it.call.tx == nil {
		return nil
	}
	return it.call.tx.script
}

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
		p.add(&requests[i])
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

// add turns a request into an item. A command that depends on earlier ones, or changes how
// later ones are checked, is executed at once instead.
func (p *pipeline) add(q *resp.Request) {
	c := p.conn
	if q.Refusal != "" {
		p.reject(nil, errors.New(q.Refusal))
		return
	}
	prefix, args, malformed := command.CutPrefix(q.Args)
	q.Args = args
	c.multi.notePrefix(prefix)
	cmd, err := c.checker.find(q.Args, c.multi.open)
	err = cmp.Or(err, malformed)
	if err == nil && c.redirected {
		err = c.moved(cmd, q.Args)
	}
	if err == nil {
		c.config.Node.Show(c.client, cmd, q.Args)
	}
	switch {
	case err != nil:
		p.reject(cmd, err)
	case p.mustDisconnect(cmd, q.Args), !c.admitWrite(cmd):
		c.quit = true
	case c.multi.open && !cmd.Flags.Has(kv.FlagEndsMulti):
		if err := c.multi.enqueue(c.checker, cmd, q.Args); err != nil {
			p.reject(cmd, err)
		} else {
			p.reply(replyQueued)
		}
	case cmd.OnData:
		p.addData(cmd, q.Args, prefix)
	default:
		p.addCall(cmd, q.Args, prefix)
	}
}

func (p *pipeline) addData(cmd *command.Command, args [][]byte, prefix command.Prefix) {
	c := p.conn
	data, err := c.checker.parse(c.client.DB(), cmd, args)
	if err == nil && prefix.ID != nil && data.IsWrite() {
		data.Once, err = c.newOnce(prefix, data.Keys(), call{cmd: cmd, args: args})
	}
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
	if plan.NeedsTransaction(data) {
		if p.flush() {
			p.addItem(item{data: data})
			p.flush()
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
	w := it.weight()
	if p.weight+w <= p.conn.io.Pace.Most() || p.flush() {
		p.items, p.weight = append(p.items, it), p.weight+w
	}
}

// weight is how many values, each up to kv.MaxValue, a command's reply may hold:
// a batch of MGETs, whose replies are in memory together, must not be larger
// than one of GETs, and one of SETs need not be small. A DEL of several keys counts
// likewise, since they are executed one after the other within one client timeout.
func (it item) weight() int {
	switch c := it.data; {
	case !it.onData():
		return 0
	case c.ValuePerKey(), c.Splittable() && c.IsWrite() && len(c.Args) > 1:
		return min(len(c.Args), kv.MaxReply/kv.MaxValue)
	case c.IsWrite() && !c.Alone():
		return 0
	}
	return 1
}

func (p *pipeline) addCall(cmd *command.Command, args [][]byte, prefix command.Prefix) {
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
		prefix = c.multi.prefix
		if k.tx, err = c.multi.transaction(c.checker); err == nil {
			c.findFunctions(k.tx)
		}
	case cmd.IsEval():
		if k.tx, err = c.evalTransaction(cmd, args); (err == errNoScript || err == errNoFunction) && len(p.items) > 0 && p.flush() {
			k.tx, err = c.evalTransaction(cmd, args) // it may have been loaded before the earlier items ended
		}
		if prefix.ID != nil && !cmd.Flags.Has(kv.FlagReadOnly) {
			k.tx, err = c.orStoredReply(k.tx, args, err)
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
		c.multi.notePrefix(prefix) // that of a MULTI
		return
	}
	if err == nil && k.tx != nil && prefix.ID != nil {
		err = c.coverTransaction(prefix, k)
	}
	if err != nil {
		c.stats.Ran(c.client, cmd, args, reply.Error(err), 0)
		p.reply(reply.Error(err))
		return
	}
	if k.tx != nil {
		k.tx.tracked = c.tracksTransaction(k.tx)
	}
	p.items = append(p.items, item{call: k})
	if k.tx != nil && (k.tx.alone || len(k.tx.request.Watches) > 0) {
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
		choice := p.conn.choose(items, p.history, false)
		ran := p.take(choice, items[:choice.Items])
		p.history = p.history.After(choice, ran, len(items))
		items = items[ran:]
	}
	clear(p.items)
	p.conn.io.Account.Release(p.decoded)
	p.items, p.weight, p.decoded = p.items[:0], 0, 0
	p.conn.functions.expire()
	return !p.conn.ended()
}
