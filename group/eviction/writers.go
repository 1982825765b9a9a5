package eviction

import (
	"context"
	"fmt"
	"sync"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/consensus"
	"shardkv/internal/txn"
)

// ExecuteFunc runs batches in one entry, and returns a reply for each.
type ExecuteFunc func(context.Context, []machine.EncodedBatch) ([]machine.BatchReply, error)

// Admit executes batches once the caches that they add to have room. Each cache has its own queue of calls.
// If they are large for one of those caches, they take several entries.
// All batches of a call wait together, so routers send those for other databases separately.
func (e *Evictor) Admit(ctx context.Context, batches []machine.EncodedBatch, execute ExecuteFunc) ([]machine.BatchReply, error) {
	t := e.term.Load()
	next := e.firstPart(batches)
	if t == nil || len(next.needs) == 0 {
		return execute(ctx, batches)
	}
	turn := t.open(next.needs[0].cache).turn
	select {
	case turn <- struct{}{}:
	case <-ctx.Done():
		return nil, consensus.ErrOverloaded
	}
	endTurn := sync.OnceFunc(func() { <-turn })
	defer endTurn()

	var replies []machine.BatchReply
	for len(batches) > 0 {
		batches = batches[len(next.batches):]
		got, err := e.withRoom(ctx, t, next.needs, func() ([]machine.BatchReply, error) {
			if len(batches) == 0 {
				endTurn() // The next caller may share this entry.
			}
			return execute(ctx, next.batches)
		})
		if err != nil && len(replies) > 0 {
			// The cause is not wrapped, since it may say that no batch was executed.
			return nil, fmt.Errorf("%w: %v", consensus.ErrInDoubt, err)
		}
		if err != nil {
			return nil, err
		}
		replies = append(replies, got...)
		next = e.firstPart(batches)
	}
	return replies, nil
}

// part is the batches for one entry.
type part struct {
	batches []machine.EncodedBatch
	needs   []need
}

// need is the room that a part takes in a cache.
type need struct {
	cache cache.Usage
	bytes int64
}

// firstPart takes half of the headroom, so that one part is written while room is made for the next.
// It has at least one of the batches.
func (e *Evictor) firstPart(batches []machine.EncodedBatch) part {
	view := e.view()
	p := part{batches: batches}
	for _, u := range view.Caches() {
		var bytes int64
		most := e.usage(u.DB).Headroom() / 2
		for i := range p.batches {
			more := growth(view.Transactions(), &p.batches[i], u.DB)
			if bytes > 0 && more > 0 && bytes+more > most {
				p.batches = p.batches[:i]
				break
			}
			bytes += more
		}
		if bytes > 0 {
			p.needs = append(p.needs, need{u, bytes})
		}
	}
	return p
}

// withRoom calls write while the room is reserved.
func (e *Evictor) withRoom(ctx context.Context, t *term, needs []need, write func() ([]machine.BatchReply, error)) ([]machine.BatchReply, error) {
	for _, n := range needs {
		d := t.open(n.cache)
		if err := e.reserve(ctx, t, d, n.cache.DB, n.bytes); err != nil {
			return nil, err
		}
		defer e.release(d, n.cache.DB, n.bytes)
	}
	return write()
}

// reserve waits until a cache has room for so many bytes.
func (e *Evictor) reserve(ctx context.Context, t *term, d *database, db uint8, bytes int64) error {
	for {
		room := d.room.Next()
		if e.tryReserve(d, db, bytes) {
			return nil
		}
		e.wakeIfOver(db)
		select {
		case <-room:
		case <-t.ended:
			return consensus.ErrNotLeader
		case <-ctx.Done():
			return consensus.ErrOverloaded
		}
	}
}

func (e *Evictor) tryReserve(d *database, db uint8, bytes int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.limit.Admits(e.usage(db), bytes) {
		return false
	}
	d.limit.InFlight += bytes
	return true
}

func (e *Evictor) release(d *database, db uint8, bytes int64) {
	d.update(func(l *cache.Limit) { l.InFlight -= bytes })
	e.wakeIfOver(db)
}

func (e *Evictor) wakeIfOver(db uint8) {
	if e.usage(db).Over() {
		wake.Poke(e.woken)
	}
}

// growth estimates the bytes that a batch adds to a database. Those of a Prepare count at its Apply.
func growth(intents *txn.Table, b *machine.EncodedBatch, db uint8) int64 {
	switch {
	case b.Step != nil && b.Step.Kind == txn.Prepare:
	case b.Grows.Has(db), b.Step != nil && b.Step.Fills().Has(db):
		return int64(max(len(b.Data), b.Weight))
	case b.Step != nil && b.Step.Kind == txn.Apply:
		intent := intents.FirstPart(b.Shard, b.Step.ID)
		if intent == nil {
			intent = intents.Get(b.Shard, b.Step.ID)
		}
		if intent != nil && intent.Fills().Has(db) {
			return int64(intent.Bytes)
		}
	}
	return 0
}
