package coordinator

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// If this fails, a long MULTI runs on after its deadline, or after its client has left.
func TestAbandonedBodyStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newOneGroup()
		c := New(1, func(context.Context) txn.Cluster { return g }, nil)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ran := 0
		_, err := c.Run(ctx, Request{Keys: []kv.Key{{Name: "k"}}, Body: func(_ context.Context, tx Tx) (reply kv.Reply, err error) {
			for ; ran < 20_000 && err == nil; ran++ {
				reply, err = tx.Exec(kv.Command{Op: kv.OpIncr, Args: [][]byte{[]byte("k")}})
				<-time.After(10 * time.Millisecond)
			}
			return reply, err
		}})
		if err != errLate || ran > 101 || g.commits > 0 {
			t.Errorf("%d commands ran and %d commits: %v", ran, g.commits, err)
		}
	})
}

// agreeable is two empty groups that accept everything. Each key is locked until a query waits for it.
type agreeable struct {
	mu       sync.Mutex
	messages map[txn.StepKind]int
	steps    map[txn.StepKind]int
	leases   int
}

func (*agreeable) Version() version.Cluster   { return version.Latest }
func (*agreeable) Keys() shard.Map            { return shard.Map{Shards: 2} }
func (*agreeable) Group(s shard.ID) shard.GID { return shard.GID(s + 1) }

func (g *agreeable) Query(queries []txn.Query) (answers []txn.Answer, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, q := range queries {
		a := txn.Answer{States: make([]txn.State, len(q.Ops))}
		if g.leases += q.Lease; !q.Waits() {
			a = txn.Answer{Verdict: txn.Busy}
		}
		answers = append(answers, a)
	}
	return answers, nil
}

func (g *agreeable) Send(steps []txn.Step) []error {
	<-time.After(time.Millisecond)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.messages[steps[0].Kind]++
	g.steps[steps[0].Kind] += len(steps)
	return slices.Repeat([]error{nil}, len(steps))
}

// If this fails, a transaction fails on its predecessor's locks, or logs an entry to be forgotten.
func TestCleanupCostsSuccessorsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &agreeable{messages: map[txn.StepKind]int{}, steps: map[txn.StepKind]int{}}
		c := New(1, func(context.Context) txn.Cluster { return g }, nil)
		cmd := kv.Command{Op: kv.OpMSet, Args: [][]byte{[]byte("a"), nil, []byte("b"), nil}}
		for range 1000 {
			if _, err := c.Run(t.Context(), Request{Keys: cmd.AllKeys(), Body: func(_ context.Context, tx Tx) (kv.Reply, error) { return tx.Exec(cmd) }}); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(2 * time.Millisecond)
		c.Close()
		if g.leases > 0 || g.steps[txn.Forget] != 1000 || g.messages[txn.Forget] > 5 {
			t.Errorf("%d ms of leases; steps %v in messages %v", g.leases, g.steps, g.messages)
		}
	})
}

// slowDisk takes one message at a time, and 500 ms for 4 MiB, whether or not its client still waits.
type slowDisk struct {
	*agreeable
	ctx  context.Context
	turn chan struct{}
}

func (g slowDisk) Send(steps []txn.Step) []error {
	g.turn <- struct{}{}
	for _, s := range steps {
		for _, op := range s.Ops {
			<-time.After(time.Duration(op.Write.Size()) * 500 * time.Millisecond / (4 << 20))
		}
	}
	if <-g.turn; g.ctx.Err() != nil {
		return slices.Repeat([]error{txn.ErrInDoubt}, len(steps))
	}
	return make([]error, len(steps))
}

// If this fails, many large transactions all begin to commit, and most end in doubt.
func TestLargeCommitsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, turn, value := new(agreeable), make(chan struct{}, 1), make([]byte, 1_000_000)
		c := New(1, func(ctx context.Context) txn.Cluster { return slowDisk{g, ctx, turn} }, nil)
		defer c.Close()
		outcomes := make(chan error)
		for range 30 {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				_, err := c.Run(ctx, Request{Body: func(_ context.Context, tx Tx) (reply kv.Reply, err error) {
					for _, key := range []string{"{t}a", "{t}b", "{t}c", "{t}d"} {
						reply, err = tx.Exec(kv.Command{Op: kv.OpSet, Args: [][]byte{[]byte(key), value}})
					}
					return reply, err
				}})
				outcomes <- err
			}()
		}
		count := map[error]int{}
		for range 30 {
			count[<-outcomes]++
		}
		// Three share the window and end together, so it opens twice while the others may wait.
		if count[nil] < 6 || count[nil]+count[errLargeCommits] != 30 {
			t.Errorf("outcomes: %v", count)
		}
	})
}
