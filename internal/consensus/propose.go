package consensus

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// flight bounds the proposals that wait for their result.
type flight struct {
	mu    sync.Mutex
	count int
	bytes int
}

func (f *flight) enter(size int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.count >= maxInFlight || f.bytes+size > maxInFlightBytes {
		return fmt.Errorf("%w: %d proposals of %d bytes are in flight", ErrOverloaded, f.count, f.bytes)
	}
	f.count++
	f.bytes += size
	return nil
}

func (f *flight) leave(size int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count--
	f.bytes -= size
}

type outcome struct {
	result any
	err    error
}

// proposal is an entry on its way through the library.
type proposal struct {
	entry []byte // sealed
	size  int    // as flight counts it
	done  chan<- outcome
}

// Propose appends data to the log and returns what the machine answered once
// it is applied here. ErrNotLeader, ErrTooLarge, ErrOverloaded and ErrClosed
// mean certainly not logged, now or later; ErrInDoubt that it may be. data may
// be reused once Propose has returned.
func (r *Replica) Propose(ctx context.Context, data []byte) (any, error) {
	start := time.Now()
	result, err := r.propose(ctx, data)
	if r.c.Metrics.Proposed != nil {
		r.c.Metrics.Proposed(time.Since(start), len(data), err)
	}
	return result, err
}

func (r *Replica) propose(ctx context.Context, data []byte) (any, error) {
	if len(data) > MaxProposal {
		return nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, len(data))
	}
	if _, ready := r.lead(); !ready && !r.life.isDown() {
		return nil, ErrNotLeader
	}
	if r.handing.transfers.Load() > 0 {
		return nil, fmt.Errorf("%w: %w", ErrNotLeader, raft.ErrLeadershipTransferInProgress)
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOverloaded, err)
	}
	if err := r.flight.enter(len(data)); err != nil {
		return nil, err
	}
	if err := r.life.enter(); err != nil {
		r.flight.leave(len(data))
		return nil, err
	}
	done := make(chan outcome, 1)
	r.proposals.Go(proposal{seal(Command, data), len(data), done})
	select {
	case o := <-done:
		return o.result, o.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrInDoubt, ctx.Err())
	case <-r.life.down:
	}
	select { // it may have ended just before
	case o := <-done:
		return o.result, o.err
	default:
		return nil, fmt.Errorf("%w: replica went down", ErrInDoubt)
	}
}

// carry hands a proposal to the library and waits for its future. That has no context, so
// it is not the proposer's goroutine that does.
func (r *Replica) carry(p proposal) {
	defer r.life.calls.Done()
	f := r.apply(p.entry)
	err := r.judge(f.Error(), f.Response)
	r.flight.leave(p.size)
	if err != nil {
		p.done <- outcome{err: err}
		return
	}
	p.done <- outcome{result: f.Response()}
}

// apply is the library's, for an entry that was sealed.
func (r *Replica) apply(entry []byte) raft.ApplyFuture {
	return endWith(r.raft.Apply(entry, r.c.Timing.Enqueue), r.ended)
}

// endWith has a future end once the library has. What waits in the library's queues
// when it is shut down is dropped there, and who waits for it would do so for ever and
// keep the whole replica. Its futures have a field for that, which it does not set here.
func endWith[F raft.Future](f F, ended chan struct{}) F {
	if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer {
		if end := v.Elem().FieldByName("ShutdownCh"); end.CanSet() {
			end.Set(reflect.ValueOf(ended))
		}
	}
	return f
}

// judge says what the outcome of a log future means; nil: applied here.
// DESIGN.md has the table with the reasons.
func (r *Replica) judge(err error, response func() any) error {
	r.handing.note(r, errors.Is(err, raft.ErrLeadershipTransferInProgress))
	switch {
	case err == nil:
		if _, ok := response().(notApplied); ok {
			return fmt.Errorf("%w: committed, the replica failed before applying it", ErrInDoubt)
		}
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: the log takes no entries", ErrOverloaded)
	default:
		return fmt.Errorf("%w: %w", ErrInDoubt, err)
	}
}
