package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
)

const (
	maxChainRuns = 3 // a chain that keeps meeting conflicts is given up

	// A chain starts no further member with chainBytes of writes and replies, or after a tenth of
	// the time of a script. It is given up at half of that time, so that a slow member never leaves
	// the others' commit short of time.
	chainBytes          = 1 << 20
	chainTimeShare      = 10
	chainInterruptShare = 2
)

var errUnchain = errors.New("ERR the commands must run one by one")

// chain is consecutive items that take effect together, and are answered afterwards. Each sees the
// writes of the earlier ones. If they certainly did not commit they take another way, so a chain adds
// no error but the shared -TIMEOUT of a commit in doubt, or the -TRYAGAIN of a wait that they share.
type chain struct {
	conn    *conn
	items   []item
	replies []kv.Reply // of the commands on data, by item
	ran     int        // items of the last run
	runs    int

	forwarded bool // another node has run it
}

func (c *conn) newChain(items ...item) *chain {
	return &chain{conn: c, items: items, replies: make([]kv.Reply, len(items)), ran: len(items)}
}

// commit runs the first items as one transaction.
func (ch *chain) commit() error {
	request := ch.request()
	request.NoRetry = true
	_, err := ch.transact(request, ch.run)
	if err == nil || errors.Is(err, txn.ErrInDoubt) {
		return err
	}
	ch.conn.session.open().EndPipeline() // no command has failed yet
	return errUnchain
}

// transact is conn.transact for the chain's items. A TOUCH among them makes all their reads count.
func (ch *chain) transact(r coordinator.Request, body func(*scope)) (kv.Reply, error) {
	r.NoTouch = ch.conn.client.NoTouch.Load() && !slices.ContainsFunc(commandsOf(ch.items, nil), kv.Command.Touches)
	return ch.conn.transact(r, body)
}

// request returns the chain's transaction, without a body. An anchor is its first key.
func (ch *chain) request() coordinator.Request {
	r := requestFor(ch.items)
	if anchor, ok := ch.conn.anchorOf(ch.items); ok {
		if at := slices.Index(r.Keys, anchor); at >= 0 {
			r.Keys = slices.Delete(r.Keys, at, at+1)
		}
		r.Keys = slices.Insert(r.Keys, 0, anchor)
	}
	return r
}

func requestFor(items []item) coordinator.Request {
	r := coordinator.Request{ReadOnly: true, Batchable: len(items) > 1}
	for _, it := range items {
		if it.onData() {
			r.Keys, r.ReadOnly = append(r.Keys, it.data.AllKeys()...), r.ReadOnly && !it.data.IsWrite()
		} else if tx := it.call.tx; tx != nil {
			r.Keys, r.ReadOnly = append(r.Keys, tx.request.Keys...), r.ReadOnly && tx.request.ReadOnly
			r.Batchable = r.Batchable && tx.request.Batchable
		}
	}
	return r
}

// run is the body of the transaction. An error of one member, such as a limit, fails it whole.
func (ch *chain) run(s *scope) {
	if ch.runs++; ch.runs > maxChainRuns {
		s.fail(errUnchain)
	}
	limit := ch.conn.config.ScriptTimeout
	ctx, cancel := context.WithTimeout(s.ctx, limit/chainInterruptShare)
	defer cancel()
	s.ctx, s.chained = ctx, true
	start := time.Now()
	for ch.ran = 0; ch.ran < len(ch.items) && s.alive(); ch.ran++ {
		switch member := ch.items[ch.ran]; {
		case !member.onData() && member.call.tx == nil:
		case ch.ran > 0 && (time.Since(start) > limit/chainTimeShare || s.held+s.sent > chainBytes):
			return
		default:
			ch.runItem(s, ch.ran)
		}
	}
}

// runItem executes a command on data, a script or an EXEC, and keeps its outcome.
func (ch *chain) runItem(s *scope, i int) {
	k := ch.items[i].call
	if k == nil {
		ch.replies[i] = s.keep(s.exec(ch.items[i].data))
		return
	}
	s.tracked = k.tx.tracked
	defer func() { s.tracked = tracked{} }()
	if k.tx.once != nil {
		s.runOnce(k)
	} else {
		s.runTransaction(k)
	}
}

// runTransaction executes a script or an EXEC.
func (s *scope) runTransaction(k *call) {
	switch {
	case k.tx.refusal != nil:
		s.fail(k.tx.refusal)
	case k.tx.script != nil:
		k.outcome = s.finish(k.tx.script.run(s))
	default:
		s.functions = k.tx.functions
		s.runQueue(k.tx.queue)
	}
}

// answer sends the messages and the replies of the items that ran. err is nil if they have committed.
func (ch *chain) answer(err error, start time.Time) {
	c := ch.conn
	if err == nil {
		ch.noteSuccess()
		for _, it := range ch.items[:ch.ran] {
			it.call.finishReplay()
		}
		publish(c.config.Broker, ch.items[:ch.ran])
	} else if errors.Is(err, txn.ErrInDoubt) {
		ch.loseMessages()
	}
	took := time.Since(start)
	for i, it := range ch.items[:ch.ran] {
		switch {
		case it.onData():
			if err != nil {
				ch.replies[i] = reply.Error(err)
			}
			c.answerData([]kv.Command{it.asSent()}, ch.replies[i:i+1], 0, took)
		case it.call.cmd == nil:
			c.answer(it.call.reply)
		case err == nil:
			c.deliver(it.call, took)
		case it.call.cmd.Publishes():
			c.finish(it.call, reply.Error(cmp.Or(c.session.pipelineErr(), err)), took)
		default:
			c.finish(it.call, reply.Error(err), took)
		}
	}
}
