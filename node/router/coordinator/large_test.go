package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
)

// slowGroup is a group at cluster version 3 that takes a second for each part, until it hangs.
type slowGroup struct {
	*oneGroup
	ctx    context.Context
	hangAt int // number of a part
}

func (g slowGroup) Send(steps []txn.Step) []error {
	if s := steps[0]; s.Part == g.hangAt {
		<-g.ctx.Done()
	} else if s.Part > 0 {
		<-time.After(time.Second)
	}
	if g.ctx.Err() != nil {
		return []error{txn.ErrInDoubt}
	}
	return g.oneGroup.Send(steps)
}

func (g *oneGroup) records() []*txn.Record {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.m.Publish().Transactions().All()
}

func runTwentyParts(ctx context.Context, c *Coordinator, prefix string) error {
	d := deadline.WithTimeout(ctx, 5*time.Second)
	defer d.Stop()
	_, err := c.Run(d, Request{Bytes: 20 * 600_000, Body: func(_ context.Context, tx Tx) (reply kv.Reply, err error) {
		for i := range 20 {
			reply, err = tx.Exec(kv.Command{Op: kv.OpSet, Args: [][]byte{fmt.Append(nil, prefix, i), make([]byte, 600_000)}})
		}
		return reply, err
	}})
	return err
}

// If this fails, the timeout or the recovery ends a large transaction that makes progress, or spares one that does not.
func TestTimeCountsFromProgress(t *testing.T) {
	for _, test := range []struct {
		hangAt, seconds int
		commits         bool
	}{{-1, 20, true}, {8, 7 + 5, false}} {
		synctest.Test(t, func(t *testing.T) {
			g := newOneGroup()
			c := New(1, func(ctx context.Context) txn.Cluster { return slowGroup{g, ctx, test.hangAt} }, nil)
			defer c.Close()
			go c.Recover(t.Context(), g.records)
			start := time.Now()
			err := runTwentyParts(t.Context(), c, "")
			took := int(time.Since(start).Seconds())
			if took != test.seconds || (err == nil) != test.commits || errors.Is(err, txn.ErrInDoubt) {
				t.Errorf("%+v: %v after %d s", test, err, took)
			}
			if slices.ContainsFunc(g.records(), func(rec *txn.Record) bool { return rec.Kind == txn.Prepare }) {
				t.Errorf("%+v: keys are still locked", test)
			}
		})
	}
}

// stalling delays one step, as a store does while it compacts.
type stalling struct {
	txn.Cluster
	stalls func(txn.Step) time.Duration
}

func (g stalling) Send(steps []txn.Step) []error {
	<-time.After(g.stalls(steps[0]))
	return g.Cluster.Send(steps)
}

// If this fails, recovery aborts a large transaction over one slow round, again and again.
func TestRecoverySparesManyParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, attempts := newOneGroup(), 0
		c := New(1, func(ctx context.Context) txn.Cluster {
			return stalling{slowGroup{g, ctx, -1}, func(s txn.Step) time.Duration {
				if s.Part != 20 {
					return 0
				}
				attempts++
				return 2200 * time.Millisecond
			}}
		}, nil)
		defer c.Close()
		go c.Recover(t.Context(), g.records)
		if err := runTwentyParts(t.Context(), c, ""); err != nil || attempts != 1 {
			t.Errorf("%v after %d attempts", err, attempts)
		}
	})
}

// If this fails, a large request that has been read is refused while its turn approaches.
func TestLargeRequestsWaitWhileOthersAdvance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, pool := newOneGroup(), budget.NewPool("work", 16<<20) // for one at a time
		c := New(1, func(ctx context.Context) txn.Cluster { return slowGroup{g, ctx, -1} }, nil)
		defer c.Close()
		outcomes := make(chan error)
		run := func(prefix string) { outcomes <- runTwentyParts(budget.With(t.Context(), pool.Lease(nil)), c, prefix) }
		go run("a")
		go run("b")
		if err := errors.Join(<-outcomes, <-outcomes); err != nil {
			t.Error(err)
		}

		if err := pool.Lease(nil).Grow(t.Context(), 20<<20); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		go run("c")
		if err := <-outcomes; !strings.HasPrefix(fmt.Sprint(err), "OOM") || time.Since(start) > 8*time.Second {
			t.Errorf("behind a holder that makes no progress: %v after %v", err, time.Since(start))
		}
	})
}
