package spanning

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

const roundTrip = 10 * time.Millisecond

var errRefused = errors.New("any Refusal")

// groups answers each command with its key. A key's name says what happens to its step, and its
// tag is its group.
type groups struct {
	*Runner
	delay    atomic.Int64 // of each step, in ns
	mu       sync.Mutex
	commits  int
	reserved bool
	prepared []string // keys
}

func inGroups(t *testing.T, test func(*testing.T, *groups)) {
	synctest.Test(t, func(t *testing.T) {
		g := new(groups)
		g.Runner = NewRunner(t.Context(), g, new(Advisor))
		test(t, g)
	})
}

func (g *groups) Cluster(ctx context.Context) txn.Cluster      { return cluster{g, ctx} }
func (g *groups) CleanUp(func(txn.Cluster) error)              {}
func (g *groups) NewOwner() txn.Owner                          { return txn.Owner{} }
func (g *groups) TakeID() txn.ID                               { return txn.ID{} }
func (g *groups) Finish(txn.ID, *txn.SharedCommit, int, error) {}

type cluster struct {
	*groups
	ctx context.Context
}

func (cluster) Keys() shard.Map            { return shard.Map{Shards: 256} }
func (cluster) Version() version.Cluster   { return version.Latest }
func (cluster) Group(s shard.ID) shard.GID { return shard.GID(s) + 1 }

func (c cluster) Query(queries []txn.Query) ([]txn.Answer, error) {
	<-time.After(roundTrip)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range queries {
		if strings.HasSuffix(q.Ops[0].Key.Name, "dead") {
			return nil, txn.ErrUnprepared
		}
	}
	return slices.Repeat([]txn.Answer{{Clock: 1}}, len(queries)), nil
}

func (c cluster) Send(steps []txn.Step) (errs []error) {
	took := roundTrip + time.Duration(c.delay.Load())
	<-time.After(took)
	for i := range steps {
		steps[i].Execution.Took = float64(took.Milliseconds())
		err := c.execute(&steps[i])
		if err == txn.ErrInDoubt {
			<-c.ctx.Done()
		}
		errs = append(errs, err)
	}
	return errs
}

func (c cluster) execute(step *txn.Step) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var replies []kv.Reply
	for _, cmd := range step.Commands() {
		name := string(cmd.Args[0][3:])
		if step.Kind == txn.Prepare {
			c.prepared = append(c.prepared, name)
		}
		switch {
		case strings.HasPrefix(name, "locked"), name == "hot" && step.Kind == txn.Prepare, name == "reserved" && c.reserved:
			return txn.ErrBusy
		case name == "full":
			return txn.Refusal("OOM")
		case name == "stalls", c.ctx.Err() != nil:
			return txn.ErrInDoubt
		}
		replies = append(replies, kv.BulkReply(cmd.Args[0]))
	}
	if step.Kind == txn.Commit {
		c.commits++
	}
	step.Answered(replies, 1, false)
	return nil
}

func (g *groups) run(t *testing.T, lines ...string) error {
	var req Request
	for _, line := range lines {
		cmd, err := kv.Parse(bytes.Fields([]byte(line)))
		if err != nil {
			t.Error(err)
		}
		req.Commands = append(req.Commands, cmd)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	replies, err := g.Run(ctx, req)
	if _, refused := err.(Refusal); refused {
		return errRefused
	}
	for i, reply := range replies {
		if !bytes.Equal(reply.Data, req.Commands[i].Args[0]) {
			t.Errorf("%s got the reply of %s", lines[i], reply.Data)
		}
	}
	return err
}

func TestOneClientWaitsForNobody(t *testing.T) {
	inGroups(t, func(t *testing.T, g *groups) {
		for _, rounds := range []time.Duration{3, 2, 2} { // the first asks for the log times
			start := time.Now()
			if err := g.run(t, "INCR {a}1", "INCR {b}1"); err != nil || time.Since(start) != rounds*roundTrip {
				t.Errorf("%v after %v", err, time.Since(start))
			}
		}
	})
}

func TestAMemberFailsNoOther(t *testing.T) {
	for name, want := range map[string]error{"fine": nil, "locked": errRefused, "full": errRefused, "stalls": txn.ErrUnprepared} {
		inGroups(t, func(t *testing.T, g *groups) {
			const clients, each = 100, 20
			var wg sync.WaitGroup
			for i := range clients {
				wg.Go(func() {
					for range each {
						if err := g.run(t, fmt.Sprint("INCR {a}", i), fmt.Sprint("LPUSH {b}", i, " x")); err != nil {
							t.Errorf("beside %s: %v", name, err)
						}
					}
				})
			}
			<-time.After(5*roundTrip + 1)
			if err := g.run(t, "INCR {c}"+name, "LPUSH {b}odd x"); !errors.Is(err, want) {
				t.Errorf("%s: %v", name, err)
			}
			wg.Wait()
			if g.commits > clients*each/4 {
				t.Errorf("beside %s: %d commits", name, g.commits)
			}
		})
	}
}

func TestHotKeysAreNotLocked(t *testing.T) {
	inGroups(t, func(t *testing.T, g *groups) {
		for i := range 20 {
			if err := g.run(t, "INCR {a}hot", fmt.Sprintf("INCR {%c}1", 'c'+i)); err != nil {
				t.Error(err)
			}
		}
		for range 20 {
			if err := g.run(t, "INCR {a}hot", "INCR {b}hot"); err != errRefused {
				t.Error(err)
			}
		}
		if tries := strings.Count(fmt.Sprint(g.prepared), "hot"); tries != 4 {
			t.Errorf("%d Prepares of two hot keys", tries)
		}
	})
}

func TestADeadHomeLocksNothing(t *testing.T) {
	inGroups(t, func(t *testing.T, g *groups) {
		_ = g.run(t, "INCR {a}before", "LPUSH {b}alive x")
		<-time.After(2 * aliveFor)
		if err := g.run(t, "INCR {a}after", "LPUSH {b}dead x"); err == nil || slices.Contains(g.prepared, "after") {
			t.Errorf("%v, and %v were prepared", err, g.prepared)
		}
	})
}

func TestAnIdleKeyIsNeverAvoided(t *testing.T) {
	inGroups(t, func(t *testing.T, g *groups) {
		g.advisor.keys.NoteUse(kv.Key{Name: "{a}reserved"}, txn.Digest{}, false)
		for _, want := range append(slices.Repeat([]error{errRefused}, 6), nil) {
			g.reserved = want != nil
			if err := g.run(t, "SADD {a}reserved default", "LPUSH {b}queue x"); err != want {
				t.Errorf("%v, want %v", err, want)
			}
		}
	})
}

func TestAMembersDeadlineEndsNoOther(t *testing.T) {
	inGroups(t, func(t *testing.T, g *groups) {
		var jobs []*job
		for _, left := range []time.Duration{1, time.Second, 1} {
			ctx, cancel := context.WithTimeout(t.Context(), left)
			defer cancel()
			batch, _ := txn.Divide(g.Cluster(ctx), []kv.Command{{Op: kv.OpDel, Args: [][]byte{[]byte("{a}1")}}}, nil)
			jobs = append(jobs, &job{ctx: ctx, batch: batch})
		}
		g.commit(route{home: jobs[0].batch.Shares[0].Group}, jobs...)
		if jobs[1].err != nil {
			t.Error(jobs[1].err)
		}
	})
}

func TestASuddenSlowdownCausesNoRetryStorm(t *testing.T) {
	inGroups(t, func(t *testing.T, g *groups) {
		const clients, each = 100, 10
		var wg sync.WaitGroup
		for i := range clients {
			wg.Go(func() {
				for range each {
					if err := g.run(t, fmt.Sprint("INCR {a}", i), fmt.Sprint("LPUSH {b}", i, " x")); err != nil {
						t.Error(err)
					}
				}
			})
		}
		<-time.After(5*roundTrip + 1)
		g.delay.Store(int64(400 * time.Millisecond))
		<-time.After(3 * time.Second)
		g.delay.Store(int64(slowCommit + 100*time.Millisecond))
		wg.Wait()
		if g.commits > clients {
			t.Errorf("%d commits", g.commits)
		}
	})
}
