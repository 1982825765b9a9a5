package execute

import (
	"bytes"
	"context"
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/node/internal/acl"
	"shardkv/node/internal/budget"
	"shardkv/node/internal/command"
	"shardkv/node/internal/coordinator"
	"shardkv/node/redis/internal/clients"
	"sync"
)

// errNeedsClient ends a forwarded script that uses its client's connection or node.
var errNeedsClient = errors.New("ERR the script must run at its client's node")

// ServeForwarded has this node run the chains that others forward. Their memory comes from a pool.
func ServeForwarded(config *Config, work *budget.Pool) {
	forwardCall.Handle(config.Network, func(ctx context.Context, _ string, requests [][]byte) ([][]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, config.ScriptTimeout)
		defer cancel()
		answers := make([][]byte, len(requests))
		serve := func(i int) {
			lease := work.Lease(nil)
			defer lease.Release()
			answers[i] = serveForwarded(budget.With(ctx, lease), config, bytes.Clone(requests[i])) // the arguments outlast the call
		}
		var others sync.WaitGroup
		for i := 1; i < len(requests); i++ {
			others.Go(func() { serve(i) })
		}
		if len(requests) > 0 {
			serve(0)
		}
		others.Wait()
		return answers, nil
	})
}

func serveForwarded(ctx context.Context, config *Config, data []byte) []byte {
	if len(data) == 0 || config.Redirect || config.Closing.Load() {
		return []byte{forwardRefused}
	}
	r := wire.NewReader(data)
	receipt := txn.ReadReceipt(r)
	client := clients.StandIn(acl.ReadUser(r))
	client.SetDB(r.Byte())
	listsWritten := r.Bool()
	c := &conn{config: config, client: client, gate: gate{config, client}, forwarded: true}
	c.session = session{config: config, ctx: ctx}
	backend := c.session.open()
	defer backend.Close()

	ch, err := c.readChain(r)
	if err != nil {
		return []byte{forwardRefused}
	}
	unfit := "" // the script at which the last run has failed
	request := ch.request()
	request.Receipt = &receipt
	request.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
		s := scope{conn: c, ctx: ctx, tx: tx, db: client.DB()}
		ch.run(&s)
		if !listsWritten {
			s.written = nil
		}
		result, fits := ch.appendResult(nil, s.written)
		if !fits {
			s.fail(errNeedsClient)
		}
		unfit = ch.unfitScript(s.err)
		return kv.BulkReply(result), s.err
	}
	result, err := backend.Run(ctx, request, false)
	switch {
	case err == nil:
		return append([]byte{forwardDone}, result.Data...)
	case errors.Is(err, txn.ErrInDoubt):
		return []byte{forwardInDoubt}
	case errors.Is(err, txn.ErrReceipts), errors.Is(err, txn.ErrStuck): // the latter if the sender's clock is far behind
		unfit = ch.unfitScript(errNeedsClient)
	}
	return append([]byte{forwardRefused}, unfit...)
}

// unfitScript returns the name of the chain's last script if an error says that it would fail here again.
func (ch *chain) unfitScript(err error) string {
	if ch.ran == 0 || ch.steps[ch.ran-1].script() == nil {
		return ""
	}
	if errors.Is(err, errNeedsClient) || errors.Is(err, context.DeadlineExceeded) {
		return ch.steps[ch.ran-1].script().name
	}
	return ""
}

// readChain reads the steps of a forwardRequest. Their sender has admitted them.
func (c *conn) readChain(r *wire.Reader) (*chain, error) {
	ch := &chain{conn: c, steps: make([]step, r.Count(1))}
	ch.replies = make([]kv.Reply, len(ch.steps))
	for i := range ch.steps {
		switch r.Int(stepScript) {
		case stepAtSender:
			ch.steps[i].call = new(call)
		case stepData:
			ch.steps[i].data, _ = kv.ReadCommand(nil, r)
		case stepScript:
			script := readScript(r)
			if r.Err() != nil {
				return nil, r.Err()
			}
			tx, err := c.forwardedTransaction(script)
			if err != nil {
				return nil, err
			}
			ch.steps[i].call = &call{tx: tx}
		}
	}
	return ch, r.Close()
}

func (c *conn) forwardedTransaction(f forwardedScript) (*transaction, error) {
	name := "evalsha"
	if f.function {
		name = "fcall"
	}
	if f.readOnly {
		name += "_ro"
	}
	f.args[0] = []byte(name)
	tx, err := c.parseTransaction(command.Lookup(f.args[0]), f.args)
	if err != nil {
		return nil, err
	}
	if tx.refusal != nil {
		return nil, tx.refusal
	}
	tx.expect(c.client.DB(), f.predicted)
	c.config.scriptHints.noteKeys(tx.request.Keys)
	return tx, nil
}
