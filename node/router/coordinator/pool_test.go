package coordinator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

// lockedKey is a group in which a Load of the key "locked" waits until its caller gives up,
// and so does a Commit of the key "moving".
type lockedKey struct {
	*oneGroup
	ctx context.Context
}

func (g lockedKey) Query(queries []txn.Query) ([]txn.Answer, error) {
	if slices.ContainsFunc(queries[0].Ops, func(op txn.Op) bool { return op.Key.Name == "locked" }) {
		<-g.ctx.Done()
		return nil, g.ctx.Err()
	}
	return g.oneGroup.Query(queries)
}

func (g lockedKey) Send(steps []txn.Step) []error {
	if !slices.ContainsFunc(steps[0].Ops, func(op txn.Op) bool { return op.Key.Name == "moving" }) {
		return g.oneGroup.Send(steps)
	}
	if !steps[0].NoRetry {
		<-g.ctx.Done()
	}
	return []error{errLate}
}

// increment adds one to a key, and then does what trouble says.
func increment(ctx context.Context, c *Coordinator, key, trouble string) (kv.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	switch trouble {
	case "locked key":
		key = "locked"
	case "moving shard":
		key = "moving"
	case "hang-up":
		time.AfterFunc(500*time.Microsecond, cancel)
	}
	return c.Run(ctx, Request{Keys: []kv.Key{{Name: key}}, Body: func(ctx context.Context, tx Tx) (kv.Reply, error) {
		reply, err := tx.Exec(kv.Command{Op: kv.OpIncr, Args: [][]byte{[]byte(key)}})
		switch trouble {
		case "error":
			err = txn.Refusal("ERR limit")
		case "undeclared key":
			_, err = tx.Exec(kv.Command{Op: kv.OpGet, Args: [][]byte{[]byte("locked")}})
		case "endless body":
			<-ctx.Done()
			err = ctx.Err()
		case "slow body":
			wake.Sleep(ctx, 20*time.Millisecond)
		}
		return reply, err
	}})
}

// If this fails, unrelated scripts each pay for an attempt, run twice, or wait for a stranger's trouble.
func TestPools(t *testing.T) {
	const clients, rounds = 24, 150
	for _, trouble := range []string{"none", "error", "hang-up", "locked key", "moving shard", "undeclared key", "endless body", "slow body"} {
		synctest.Test(t, func(t *testing.T) {
			g := newOneGroup()
			c := New(1, func(ctx context.Context) txn.Cluster { return lockedKey{g, ctx} }, nil)
			defer c.Close()
			ctx, cancel := context.WithCancel(t.Context())
			var bystanders, troubled sync.WaitGroup
			start := time.Now()
			for i := range clients {
				bystanders.Go(func() {
					for want := int64(1); want <= rounds; want++ {
						began := time.Now()
						reply, err := increment(ctx, c, fmt.Sprint("key", i), "none")
						if took := time.Since(began); err != nil || reply.Int != want || took > batchTime+10*time.Millisecond {
							t.Errorf("%s: a bystander got %d, %v after %v; want %d", trouble, reply.Int, err, took, want)
							return
						}
					}
				})
			}
			synctest.Wait()
			for i := range 8 {
				troubled.Go(func() {
					for wake.Sleep(ctx, time.Millisecond) {
						_, _ = increment(ctx, c, fmt.Sprint("troubled", i), trouble)
					}
				})
			}
			bystanders.Wait()
			each := time.Since(start) / rounds
			cancel()
			troubled.Wait()
			if each > 3500*time.Microsecond { // two messages, and the wait for others
				t.Errorf("%s: a bystander needs %v for a script", trouble, each)
			}
			if trouble == "none" && g.commits > clients*rounds/4 {
				t.Errorf("%d commits for %d scripts", g.commits, clients*rounds)
			}
		})
	}
}

func TestStuckScriptsDoNotSlowALoneClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds = 100
		g := newOneGroup()
		c := New(1, func(context.Context) txn.Cluster { return g }, nil)
		defer c.Close()
		var stuck sync.WaitGroup
		defer stuck.Wait()
		for i := range busyAttempts {
			stuck.Go(func() { _, _ = increment(t.Context(), c, fmt.Sprint(i), "endless body") })
		}
		synctest.Wait()
		start := time.Now()
		for range rounds {
			_, _ = increment(t.Context(), c, "lone", "none")
		}
		if each := time.Since(start) / rounds; each > 2200*time.Microsecond {
			t.Errorf("a script takes %v", each)
		}
	})
}

func TestFewScriptsWaitForNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newOneGroup()
		c := New(1, func(context.Context) txn.Cluster { return g }, nil)
		defer c.Close()
		var clients sync.WaitGroup
		start := time.Now()
		for i := range busyAttempts {
			clients.Go(func() { _, _ = increment(t.Context(), c, fmt.Sprint(i), "none") })
		}
		clients.Wait()
		if took := time.Since(start); took != 2*time.Millisecond || g.commits != busyAttempts {
			t.Errorf("%d commits in %v", g.commits, took)
		}
	})
}
