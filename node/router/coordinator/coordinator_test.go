package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// oneGroup is a cluster in which each message takes a millisecond.
type oneGroup struct {
	mu        sync.Mutex
	m         *machine.Machine
	rows      sim.Rows
	commits   int
	loseReply int // of the commit with this number
}

func newOneGroup() *oneGroup {
	g := &oneGroup{m: machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})}
	g.m.KeepHistory(1)
	g.m.Step(&g.rows, machine.EncodeUpgrade(1, version.Latest))
	g.m.Step(&g.rows, machine.EncodeConfigs(1, shard.Config{Num: 1, Owners: []shard.GID{1}, Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}))
	return g
}

func (*oneGroup) Version() version.Cluster { return version.Latest }
func (*oneGroup) Keys() shard.Map          { return shard.Map{Shards: 1} }
func (*oneGroup) Group(shard.ID) shard.GID { return 1 }

func (g *oneGroup) Query(queries []txn.Query) ([]txn.Answer, error) {
	<-time.After(time.Millisecond)
	g.mu.Lock()
	defer g.mu.Unlock()
	if slices.ContainsFunc(queries[0].Ops, func(op txn.Op) bool { return op.Key.Name == "stuck" }) {
		return []txn.Answer{{Verdict: txn.Stuck}}, nil
	}
	return []txn.Answer{g.m.Publish().Query(&g.rows, &queries[0], 0)}, nil
}

func (g *oneGroup) Send(steps []txn.Step) []error {
	<-time.After(time.Millisecond)
	g.mu.Lock()
	defer g.mu.Unlock()
	entry := machine.EncodeBatches(1, [][]byte{machine.StepBatch(&steps[0], false).Append(nil)})
	_, err := g.m.Step(&g.rows, entry).Replies[0].StepOutcome(false)
	if g.commits++; g.commits == g.loseReply {
		err = txn.ErrInDoubt
	}
	return []error{err}
}

// body increments the key "hot" and then behaves as its name says, or only reads it.
func body(name string) func(context.Context, Tx) (kv.Reply, error) {
	return func(ctx context.Context, tx Tx) (kv.Reply, error) {
		exec := func(op kv.Op, key string) (kv.Reply, error) {
			return tx.Exec(kv.Command{Op: op, Args: [][]byte{[]byte(key)}})
		}
		if name == "read" {
			return exec(kv.OpExists, "hot")
		}
		reply, err := exec(kv.OpIncr, "hot")
		switch name {
		case "fail":
			err = txn.Refusal("ERR limit")
		case "stuck":
			_, _ = exec(kv.OpGet, "stuck") // ignoring the error must not help
		case "endless":
			<-ctx.Done()
			err = ctx.Err()
		}
		return reply, err
	}
}

// The first transaction runs at once, and the others queue up behind it.
func TestBatches(t *testing.T) {
	for _, test := range []struct {
		bodies, want       string
		commits, loseReply int
	}{
		{"incr incr incr incr", "1 2 3 4", 2, 0},
		{"incr incr fail incr", "1 2 ERR 3", 2, 0},
		{"incr incr leave incr", "1 2 TRYAGAIN 3", 2, 0},
		{"incr incr endless incr", "1 2 TRYAGAIN 3", 3, 0},
		{"endless incr", "TRYAGAIN 1", 1, 0},
		{"incr incr stuck", "1 2 TRYAGAIN", 2, 0},
		{"incr incr read fail", "1 TIMEOUT 1 ERR", 2, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, names := newOneGroup(), strings.Fields(test.bodies)
			g.loseReply = test.loseReply
			c := New(1, func(context.Context) txn.Cluster { return g }, nil)
			defer c.Close()
			var clients sync.WaitGroup
			got := make([]string, len(names))
			for i, name := range names {
				clients.Go(func() { got[i] = runBody(t.Context(), c, name) })
				synctest.Wait()
			}
			clients.Wait()
			if strings.Join(got, " ") != test.want || g.commits != test.commits || len(c.queues.byKey) > 0 {
				t.Errorf("%+v: %v in %d commits, %d keys still queued", test, got, g.commits, len(c.queues.byKey))
			}
		})
	}
}

func runBody(ctx context.Context, c *Coordinator, name string) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if name == "leave" {
		time.AfterFunc(2500*time.Microsecond, cancel) // while the second batch reads its keys
	}
	reply, err := c.Run(ctx, Request{Keys: []kv.Key{{Name: "hot"}}, Body: body(name)})
	if err != nil {
		return strings.Fields(err.Error())[0]
	}
	return fmt.Sprint(reply.Int)
}

// heldKeys is a group whose keys a long transaction holds until some time.
type heldKeys struct {
	*oneGroup
	until time.Time
}

func (g heldKeys) Query(queries []txn.Query) ([]txn.Answer, error) {
	if left := time.Until(g.until); left > 0 {
		return []txn.Answer{{Verdict: txn.Behind, Records: int(left.Milliseconds())}}, nil
	}
	return g.oneGroup.Query(queries)
}

func TestWaitersShareCommitsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiters = 50
		g := heldKeys{newOneGroup(), time.Now().Add(time.Second)}
		c := New(1, func(context.Context) txn.Cluster { return g }, nil)
		defer c.Close()
		var clients sync.WaitGroup
		for range waiters {
			clients.Go(func() { runBody(t.Context(), c, "incr") })
		}
		clients.Wait()
		// Each may fail once before it queues.
		if got := runBody(t.Context(), c, "incr"); got != fmt.Sprint(waiters+1) || g.commits > 2*waiters {
			t.Errorf("the count is %s after %d commits", got, g.commits)
		}
	})
}
