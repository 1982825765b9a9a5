package group

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/store"
)

// pageSource hands out the pages of one reply. Next fails after the last, and after Close.
type pageSource interface {
	Next() (kv.Page, error)
	Close()
}

// pagedRead is a pageSource whose rows stay pinned until it or its replica is closed. It
// outlasts the leadership, and a move of the shard.
type pagedRead struct {
	g       *Group
	unwatch func() bool

	mu   sync.Mutex
	rows *store.View
	next func() (kv.Page, bool)
	stop func()
}

// ReadPaged begins a linearizable read of a command with kv.FlagPages. Without a source, the
// ReadReply has the refusal. Leader only, as Read.
func (g *Group) ReadPaged(ctx context.Context, r Read) (pageSource, ReadReply, error) {
	if _, err := g.Current(ctx); err != nil {
		return nil, ReadReply{}, err
	}
	defer g.holdUnlocked(ctx, r.Command.AllKeys())()
	rows, p, err := g.view()
	if err != nil {
		return nil, ReadReply{}, err
	}
	r.Command.Seed = rand.Uint32()
	r.Command.Leader = &kv.Leader{Ahead: max(0, g.clock.Stamp(g.replica.Term())-p.View.Clock())}
	code, pages := p.View.ReadPages(rows, r.Shard, r.Command)
	if code != machine.OK {
		defer rows.Close()
		return nil, ReadReply{Code: code, Ask: p.View.Ask(r.Shard)}, g.answer(rows.Err())
	}
	read := &pagedRead{g: g, rows: rows}
	read.next, read.stop = iter.Pull(pages)
	read.unwatch = context.AfterFunc(g.ctx, read.release) // closing the store waits for its views
	return read, ReadReply{}, nil
}

// holdUnlocked waits a while for keys to be readable. If they are locked, it queues for them as a
// transaction does, since in a series of transactions each lock begins where the last one ends.
func (g *Group) holdUnlocked(ctx context.Context, keys []kv.Key) (release func()) {
	locked := func(t *txn.Table) bool {
		return slices.ContainsFunc(keys, func(key kv.Key) bool { return t.Blocks(key, false) })
	}
	if !locked(g.published.Load().View.Transactions()) {
		return func() {}
	}
	owner := txn.Owner{Origin: rand.Uint64(), Num: 1}
	load := txn.Query{Owner: owner, Lease: int(2 * lockTimeout.Milliseconds()), Queue: true}
	for _, key := range keys {
		load.Ops = append(load.Ops, txn.Op{Key: key})
	}
	queueing, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	if g.reserved.Acquire(queueing, &load).Verdict == txn.OK {
		g.awaitUnlocked(ctx, func(t *txn.Table) bool {
			g.proposer.Flush()
			return locked(t)
		})
	}
	return func() { g.reserved.Release(owner) }
}

func (p *pagedRead) Next() (kv.Page, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	page, ok := p.next()
	if !ok {
		return kv.Page{}, ErrClosed
	}
	return page, p.g.answer(p.rows.Err())
}

func (p *pagedRead) Close() {
	p.unwatch()
	p.release()
}

func (p *pagedRead) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stop()
	p.rows.Close()
}
