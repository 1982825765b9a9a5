package group

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/pins"
	"shardkv/internal/consensus"
	"shardkv/migrate"
	"shardkv/store"
)

const (
	// BarrierLease is how long a leader lets a write barrier stand. It is measured on the
	// monotonic clock, because log time can stand still.
	BarrierLease = time.Second
	barrierRetry = 20 * time.Millisecond
	// barrierWait is how far a follower may lag and still pin at a barrier.
	barrierWait = 20 * time.Second
)

var errBarrier = errors.New("the write barrier has expired, or another backup holds it")

// Current returns a view that includes everything acknowledged before the call. Leader only.
func (g *Group) Current(ctx context.Context) (*machine.View, error) {
	return linearize(ctx, g.replica, consensus.Witness{}, func() (*machine.View, error) {
		return g.published.Load().View, g.answer(nil)
	})
}

// RaiseBarrier stops writes for up to BarrierLease and pins the rows. Leader only.
// After an error the id must not be raised again.
func (g *Group) RaiseBarrier(ctx context.Context, id uint64) (*PinnedView, error) {
	if err := g.changeBarrier(ctx, id, true); err != nil {
		return nil, err
	}
	rows, p, err := g.view()
	if err != nil {
		return nil, err
	}
	return g.pin(p.View, rows), nil
}

func (g *Group) pin(view *machine.View, rows *store.View) *PinnedView {
	pinned := &PinnedView{View: view, g: g, rows: rows}
	pinned.stop = context.AfterFunc(g.ctx, pinned.closeRows) // closing the store waits for its views
	return pinned
}

// PinAtBarrier has this replica pin a lasting view at the entry that raises a barrier, if it applies
// that soon. So all replicas can pin the same rows. take owns the pin, and must not block.
func (g *Group) PinAtBarrier(id uint64, take func(*PinnedView)) {
	g.expected.Store(id, take)
	time.AfterFunc(barrierWait, func() { g.ForgetBarrier(id) })
}

// ForgetBarrier undoes PinAtBarrier, so that a replica that lags pins nothing for a cut that is over.
func (g *Group) ForgetBarrier(id uint64) { g.expected.Delete(id) }

// pinExpected follows the commit of a barrier's entry.
func (g *Group) pinExpected() {
	view := g.published.Load().View
	if take, ok := g.expected.LoadAndDelete(view.Barrier()); ok {
		take.(func(*PinnedView))(g.pin(view, g.store.Lasting()))
	}
}

// LiftBarrier lets writes go on, and returns a view from after that. It fails unless
// the barrier has stood ever since it was raised.
func (g *Group) LiftBarrier(ctx context.Context, id uint64) (*machine.View, error) {
	err := g.changeBarrier(ctx, id, false)
	return g.published.Load().View, err
}

func (g *Group) changeBarrier(ctx context.Context, id uint64, raise bool) error {
	res, err := g.entry(ctx, func(stamp int64) []byte { return machine.EncodeBarrier(stamp, id, raise) })
	if err == nil && res.Outcome != migrate.Done {
		return errBarrier
	}
	return g.answer(err)
}

// expireBarriers lifts barriers whose backup has died. One from an earlier term goes
// at once, since its backup asks the former leader.
func (g *Group) expireBarriers(ctx context.Context) {
	seen, deadline := g.published.Load().View.Barrier(), time.Now()
	for {
		changed := g.published.Moved.Next()
		if id := g.published.Load().View.Barrier(); id != seen {
			seen, deadline = id, time.Now().Add(BarrierLease)
		}
		var due <-chan time.Time
		if seen != 0 {
			due = time.After(time.Until(deadline))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-due:
			_ = g.changeBarrier(ctx, seen, false) // the next round tries again
			deadline = time.Now().Add(barrierRetry)
		}
	}
}

// PinnedView keeps one point of the log readable until it or its replica is closed.
// Rows that change meanwhile take disk space twice.
type PinnedView struct {
	View *machine.View

	g    *Group
	stop func() bool
	mu   sync.Mutex
	rows *store.View
}

// Read calls fn with the rows. After an error, what fn has found is incomplete.
func (p *PinnedView) Read(fn func(machine.Reader)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	fn(p.rows)
	if errors.Is(p.rows.Err(), store.ErrClosed) {
		return ErrClosed
	}
	return p.g.answer(p.rows.Err())
}

// Follows says whether two pins of PinAtBarrier can be compared.
func (p *PinnedView) Follows(older *PinnedView) bool { return p.rows.Follows(older.rows) }

// ReadSince is Read for a pin that follows an older one.
func (p *PinnedView) ReadSince(older *PinnedView, fn func(rows, olderRows machine.Reader, changed machine.ChangedRows)) error {
	var olderErr error
	err := p.Read(func(rows machine.Reader) {
		olderErr = older.Read(func(olderRows machine.Reader) { fn(rows, olderRows, p.rows.ChangedSince(older.rows)) })
	})
	return cmp.Or(err, olderErr)
}

// Cost estimates the disk space that a pin of PinAtBarrier holds. It does not wait for a reader.
func (p *PinnedView) Cost() pins.Cost { return p.rows.Cost() }

// Close releases the rows. It is idempotent.
func (p *PinnedView) Close() {
	p.stop()
	p.closeRows()
}

func (p *PinnedView) closeRows() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rows.Close()
}
