package eviction

import (
	"context"
	"fmt"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
	"shardkv/internal/consensus"
	"shardkv/internal/txn"
)

// ExecuteFunc runs batches in one entry, and returns a reply for each.
type ExecuteFunc func(context.Context, []machine.EncodedBatch) ([]machine.BatchReply, error)

// Admit executes batches once the caches that they add to have room. If they are large for one of
// those, they take several entries.
func (e *Evictor) Admit(ctx context.Context, batches []machine.EncodedBatch, execute ExecuteFunc) ([]machine.BatchReply, error) {
	t := e.term.Load()
	if t == nil || len(e.view().Caches()) == 0 {
		return execute(ctx, batches)
	}
	replies, err := e.admitFirst(ctx, t, batches, execute)
	for err == nil && len(replies) < len(batches) {
		more, err := e.admitFirst(ctx, t, batches[len(replies):], execute)
		if err != nil {
			// The cause is not wrapped, since it may say that no batch was executed.
			return nil, fmt.Errorf("%w: %v", consensus.ErrInDoubt, err)
		}
		replies = append(slices.Clip(replies), more...) // Those of other callers follow in the same array.
	}
	return replies, err
}

// admitFirst executes the first batches, and at least one.
func (e *Evictor) admitFirst(ctx context.Context, t *term, batches []machine.EncodedBatch, execute ExecuteFunc) ([]machine.BatchReply, error) {
	view := e.view()
	for _, u := range view.Caches() {
		var bytes int64
		for i := range batches {
			more := growth(view.Transactions(), &batches[i], u.DB)
			if bytes > 0 && more > 0 && bytes+more > u.Headroom()/2 {
				batches = batches[:i]
				break
			}
			bytes += more
		}
		if bytes == 0 {
			continue
		}
		d := e.open(t, u)
		if err := e.reserve(ctx, t, d, u.DB, bytes); err != nil {
			return nil, err
		}
		defer e.release(d, u.DB, bytes)
	}
	return execute(ctx, batches)
}

// reserve waits until a cache has room for so many bytes. Writers get it in the order of their arrival.
func (e *Evictor) reserve(ctx context.Context, t *term, d *database, db uint8, bytes int64) error {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return consensus.ErrOverloaded
	}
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
	if !d.limit.Admits(e.view().Cache(db), bytes) {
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
	if e.view().Cache(db).Over() {
		wake.Poke(e.woken)
	}
}

// growth estimates the bytes that a batch adds to a database. Those of a Prepare count at its Apply.
func growth(intents *txn.Table, b *machine.EncodedBatch, db uint8) int64 {
	switch {
	case b.Step != nil && b.Step.Kind == txn.Prepare:
	case b.Grows.Has(db), b.Step != nil && grows(b.Step, db):
		return int64(max(len(b.Data), b.Weight))
	case b.Step != nil && b.Step.Kind == txn.Apply:
		intent := intents.FirstPart(b.Shard, b.Step.ID)
		if intent == nil {
			intent = intents.Get(b.Shard, b.Step.ID)
		}
		if intent != nil && grows(&intent.Step, db) {
			return int64(intent.Bytes)
		}
	}
	return 0
}

func grows(step *txn.Step, db uint8) bool {
	for i := range step.Ops {
		if op := &step.Ops[i]; op.Key.DB == db && op.Write != nil && !op.Write.Delete {
			return true
		}
	}
	return false
}
