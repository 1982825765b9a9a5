// Package proposal joins the batches that reach a leader into log entries, and decides when
// an entry leaves. It knows nothing of Raft or of what a batch does.
package proposal

import (
	"context"
	"errors"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/fairshare"
	"shardkv/internal/consensus"
)

// holdTimeout is enough for a client to get a reply, and for its next transaction to come this far.
const holdTimeout = 25 * time.Millisecond

// ErrClosed refuses batches after Close.
var ErrClosed = errors.New("proposer is closed")

// LogFunc commits batches in one entry, and returns a reply for each. It keeps no slice.
type LogFunc func([]machine.EncodedBatch) ([]machine.BatchReply, error)

// Proposer is the queue of a replica, and the loops that empty it.
type Proposer struct {
	queue queue
	log   LogFunc
}

// New returns a Proposer that refuses batches while queueBytes are waiting, and large ones
// while its share of the pool is.
func New(queueBytes int64, pool fairshare.Pool, log LogFunc) *Proposer {
	return &Proposer{queue: queue{most: queueBytes, pool: pool}, log: log}
}

// Run makes entries until Close.
func (p *Proposer) Run() {
	var wg sync.WaitGroup
	for range proposers {
		wg.Go(p.loop)
	}
	wg.Wait()
}

// Close refuses what waits and what still comes.
func (p *Proposer) Close() { p.queue.close() }

// Idle says whether no batch waits or is under way.
func (p *Proposer) Idle() bool { return p.queue.idle() }

// Submit runs batches in one entry. consensus.ErrOverloaded and ErrClosed mean that they
// never will be.
func (p *Proposer) Submit(ctx context.Context, batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
	return p.submit(ctx, newSubmission(batches))
}

// SubmitLater is Submit for batches that nobody waits for. They share the entry of the next
// submission, and get one of their own only after holdTimeout or Flush.
func (p *Proposer) SubmitLater(ctx context.Context, batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
	s := newSubmission(batches)
	s.held = true
	defer time.AfterFunc(holdTimeout, p.Flush).Stop()
	return p.submit(ctx, s)
}

// Flush ends the wait of what SubmitLater holds back.
func (p *Proposer) Flush() { p.queue.flush() }

func (p *Proposer) submit(ctx context.Context, s *submission) ([]machine.BatchReply, error) {
	if err := p.queue.put(s); err != nil {
		return nil, err
	}
	select {
	case <-s.done:
		return s.replies, s.err
	case <-ctx.Done():
		if p.queue.remove(s) {
			return nil, consensus.ErrOverloaded
		}
		return nil, consensus.ErrInDoubt
	}
}

func (p *Proposer) loop() {
	var batches []machine.EncodedBatch
	for taken := p.queue.take(); len(taken) > 0; taken = p.queue.take() {
		start, clients, bytes := time.Now(), 0, 0
		batches = batches[:0]
		for _, s := range taken {
			batches, clients, bytes = append(batches, s.batches...), clients+s.clients, bytes+s.bytes
		}
		replies, err := p.log(batches)
		clear(batches)
		for _, s := range taken {
			if err != nil {
				s.finish(nil, err)
				continue
			}
			s.finish(replies[:len(s.batches)], nil)
			replies = replies[len(s.batches):]
		}
		p.queue.landed(clients, time.Since(start), err == nil && bytes < fillBytes)
	}
}
