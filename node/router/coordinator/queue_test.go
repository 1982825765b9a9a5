package coordinator

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/deadline"
)

// slowCommits is a group whose commits take 300 ms, and are in doubt if their time ends first.
type slowCommits struct {
	*oneGroup
	ctx context.Context
}

func (g slowCommits) Send(steps []txn.Step) []error {
	select {
	case <-time.After(300 * time.Millisecond):
		return g.oneGroup.Send(steps)
	case <-g.ctx.Done():
		return []error{txn.ErrInDoubt}
	}
}

func TestLongQueueLeavesNoCommitInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newOneGroup()
		c := New(1, func(ctx context.Context) txn.Cluster { return slowCommits{g, ctx} }, nil)
		defer c.Close()
		var clients sync.WaitGroup
		var refused, inDoubt atomic.Int64
		for range 25 * batchJobs {
			clients.Go(func() {
				ctx := deadline.WithTimeout(t.Context(), 5*time.Second)
				defer ctx.Stop()
				_, err := c.Run(ctx, Request{Keys: []kv.Key{{Name: "hot"}}, Body: body("incr")})
				if err != nil && strings.HasPrefix(err.Error(), "TRYAGAIN") {
					refused.Add(1)
				} else if err != nil {
					inDoubt.Add(1)
				}
			})
		}
		clients.Wait()
		if refused.Load() == 0 || inDoubt.Load() > 0 {
			t.Errorf("%d transactions were refused, and %d are in doubt", refused.Load(), inDoubt.Load())
		}
		if warnings := c.Warnings("a"); warnings != nil {
			t.Errorf("nobody has hung up: %q", warnings)
		}
	})
}

// If this fails, the queue of a busy key serves each transaction just as its client hangs up, so nobody gets a reply.
func TestLongQueueServesClientsThatHangUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const length, commitTime = 9 * time.Second, 300 * time.Millisecond
		g := newOneGroup()
		c := New(1, func(ctx context.Context) txn.Cluster { return slowCommits{g, ctx} }, nil)
		defer c.Close()
		var clients sync.WaitGroup
		var done atomic.Int64
		start := time.Now()
		for i := range 13 * batchJobs {
			clients.Go(func() {
				<-time.After(time.Duration(1+i) * time.Millisecond)
				for time.Since(start) < length {
					caller, hangUp := context.WithCancel(t.Context())
					timer := time.AfterFunc(2*time.Second, hangUp)
					ctx := deadline.WithTimeout(caller, 5*time.Second)
					_, err := c.Run(ctx, Request{Keys: []kv.Key{{Name: "hot"}}, Body: body("incr")})
					if timer.Stop() && err == nil && time.Since(start) > length/2 && time.Since(start) < length {
						done.Add(1)
					}
					ctx.Stop()
				}
			})
		}
		clients.Wait()
		if most := int64(length / 2 / commitTime * batchJobs); done.Load() < most*8/10 {
			t.Errorf("%d of %d are answered", done.Load(), most)
		}
		if c.Warnings("a") == nil {
			t.Error("status has no warning")
		}
	})
}

// If this fails, a batch takes seconds of costly jobs out of the queue, and serves them as their clients hang up.
func TestBatchTakesTwiceWhatTheLastHadTimeFor(t *testing.T) {
	var qs queues
	q := &queue{most: batchJobs}
	for range 4 * batchJobs {
		j := &job{ctx: t.Context(), turn: make(chan []*job, 1)}
		j.place = q.waiting.Push(j)
	}
	first := q.pop()
	q.again = []*job{first}
	q.start()
	jobs := <-first.turn
	for _, j := range jobs[:8] {
		j.state = finished
	}
	qs.advance(q, jobs, true)
	if next := <-jobs[8].turn; len(next) != 16 {
		t.Errorf("after 8 of %d jobs, a batch takes %d", len(jobs), len(next))
	}
}
