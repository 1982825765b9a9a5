package execute

import (
	"context"
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/node/access/acl"
	"shardkv/node/local/budget"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/forward"
	"shardkv/node/router/coordinator"
)

// errNeedsClient ends a forwarded script that uses its client's connection or node.
var errNeedsClient = errors.New("ERR the script must run at its client's node")

// StartForwarding has this node forward chains, and run those of others with memory from a pool.
func StartForwarding(config *Config, network peercall.Network, work *budget.Pool) {
	config.outbox = forward.NewOutbox(network, config.ScriptTimeout)
	forward.Serve(network, config.ScriptTimeout, work, config.serveForwarded)
}

func (config *Config) serveForwarded(ctx context.Context, data []byte) []byte {
	if len(data) == 0 || config.Redirect || config.Closing.Load() {
		return []byte{forward.Refused}
	}
	r := wire.NewReader(data)
	receipt := txn.ReadReceipt(r)
	client := clients.StandIn(acl.ReadUser(r))
	client.SetDB(r.Byte())
	listsWritten := r.Bool()
	c := &conn{config: config, client: client, checker: checker{config, client}, forwarded: true}
	c.session = session{config: config, ctx: ctx}
	backend := c.session.open()
	defer backend.Close()

	ch, err := c.readChain(r)
	confined := r.Len() > 0 && r.Int(forward.Confined) == forward.Confined
	if err != nil || r.Close() != nil || len(ch.items) == 0 {
		return []byte{forward.Refused}
	}
	unfit := "" // the script at which the last run has failed
	c.findAnchor(ch.items)
	request := ch.request()
	request.NoRetry = true
	request.Receipt = &receipt
	request.Confined = confined
	request.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
		s := scope{conn: c, ctx: ctx, tx: tx, db: client.DB()}
		ch.run(&s)
		if !listsWritten {
			s.written = nil
		}
		result, fits := ch.appendResult(nil, s.written)
		if !fits {
			s.fail(txn.ErrReceipts)
		}
		unfit = ch.unfitScript(s.err)
		return kv.BulkReply(result), s.err
	}
	result, err := backend.Run(ctx, request, false)
	switch {
	case err == nil:
		ch.noteSuccess()
		return append([]byte{forward.Done}, result.Data...)
	case errors.Is(err, txn.ErrInDoubt):
		return []byte{forward.InDoubt}
	case errors.Is(err, coordinator.ErrLeaderOverloaded):
		return []byte{forward.Overloaded}
	case errors.Is(err, txn.ErrConfined):
		return append([]byte{forward.Unconfined}, unfit...)
	case errors.Is(err, txn.ErrReceipts), errors.Is(err, txn.ErrStuck): // the latter if the receipt has expired
		unfit = ch.scriptWithLongestReply()
	}
	return append([]byte{forward.Refused}, unfit...)
}

// unfitScript returns the name of the chain's last script if an error says that it would fail here again.
func (ch *chain) unfitScript(err error) string {
	if ch.ran == 0 || ch.items[ch.ran-1].script() == nil {
		return ""
	}
	if errors.Is(err, errNeedsClient) || errors.Is(err, txn.ErrConfined) || errors.Is(err, context.DeadlineExceeded) {
		return ch.items[ch.ran-1].script().name
	}
	return ""
}

func (ch *chain) scriptWithLongestReply() (name string) {
	longest := 0
	for _, it := range ch.items[:ch.ran] {
		if it.script() != nil && it.call.reply.Size() > longest {
			name = it.script().name
			longest = it.call.reply.Size()
		}
	}
	return name
}

// readChain reads the items that encodeRequest wrote. Their sender has admitted them.
func (c *conn) readChain(r *wire.Reader) (*chain, error) {
	ch := c.newChain(make([]item, r.Count(1))...)
	for i := range ch.items {
		switch kind := r.Int(forward.ItemScriptOnce); kind {
		case forward.ItemAtSender:
			ch.items[i].call = new(call)
		case forward.ItemData:
			ch.items[i].data, _ = kv.ReadCommand(nil, r)
		case forward.ItemScript, forward.ItemScriptOnce:
			script := forward.ReadScript(r)
			if kind == forward.ItemScriptOnce {
				script.Once = kv.ReadOnce(r)
			}
			if r.Err() != nil {
				return nil, r.Err()
			}
			tx, err := c.forwardedTransaction(script)
			if err != nil {
				return nil, err
			}
			ch.items[i].call = &call{tx: tx}
		}
	}
	return ch, r.Err()
}

func (c *conn) forwardedTransaction(f forward.Script) (*transaction, error) {
	name := "evalsha"
	if f.Function {
		name = "fcall"
	}
	if f.ReadOnly {
		name += "_ro"
	}
	args := append([][]byte{[]byte(name), []byte(f.Name)}, f.Args...)
	tx, err := c.parseTransaction(command.Lookup(args[0]), args)
	if err != nil {
		return nil, err
	}
	if tx.refusal != nil {
		return nil, tx.refusal
	}
	tx.expect(c.client.DB(), f.Predicted)
	c.config.advisor.NoteScript(tx.request.Keys, 0)
	if f.Once != nil {
		tx.cover(f.Once)
	}
	return tx, nil
}
