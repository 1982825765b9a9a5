package router

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/local/budget"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/paging"
)

// scenario answers each attempt with its next outcome, after a second, and notes the attempt's way.
// An outcome with "!" comes at once, and the last one repeats.
// It is the txn.Cluster of the router's transactions.
type scenario struct {
	mu       sync.Mutex
	outcomes []string
	ways     []string
}

func (s *scenario) next(way string, commands int) string {
	s.mu.Lock()
	outcome := s.outcomes[min(len(s.ways), len(s.outcomes)-1)]
	if commands > 1 {
		way += strconv.Itoa(commands)
	}
	s.ways = append(s.ways, way)
	s.mu.Unlock()
	if !strings.HasSuffix(outcome, "!") {
		<-time.After(time.Second)
	}
	return strings.TrimSuffix(outcome, "!")
}

func (s *scenario) write(_ int, a attempt) fate {
	cmds, way := a.batches[0].Commands, "batch"
	if cmds[0].Large {
		way = "alone"
	}
	reply := machine.BatchReply{Replies: slices.Repeat([]kv.Reply{kv.SkippedReply}, len(cmds))}
	switch s.next(way, len(cmds)) {
	case "ok":
		return fate{}
	case "locked":
		reply = machine.BatchReply{Code: machine.Locked}
	case "deferred":
		reply.Replies[0] = kv.DeferredReply
	case "limit":
		reply.Replies[0] = kv.ErrorReply(kv.TextReplySize)
	}
	return fate{reply: []machine.BatchReply{reply}}
}

func (s *scenario) read(_ int, reads []group.Read) ([]group.ReadReply, error, bool) {
	way := "batch"
	if reads[0].Command.Name() == "lpos" {
		way = "search"
	}
	switch s.next(way, len(reads)) {
	case "found":
		return []group.ReadReply{{Reply: kv.IntReply(7)}}, nil, true
	case "locked":
		return []group.ReadReply{{Code: machine.Locked}}, nil, true
	case "limit":
		return []group.ReadReply{{Reply: kv.ErrorReply(kv.TextReplySize)}}, nil, true
	}
	return nil, nil, false
}

func (*scenario) Version() version.Cluster      { return version.Latest }
func (*scenario) Keys() shard.Map               { return shard.Map{Shards: testShards} }
func (*scenario) Group(shard.ID) shard.GID      { return 1 }
func (*scenario) Send(steps []txn.Step) []error { return make([]error, len(steps)) }

func (s *scenario) Query(queries []txn.Query) ([]txn.Answer, error) {
	keys := len(queries[0].Ops)
	answers := []txn.Answer{{States: make([]txn.State, keys)}}
	if queries[0].Kind != txn.Load {
		return answers, nil
	}
	errs := map[string]error{"large": txn.ErrTooLarge, "oom": txn.Refusal("OOM no room"), "stuck": txn.ErrStuck}
	return answers, errs[s.next("txn", keys)]
}

// Each row is a pipeline on one shard, the outcomes of its attempts, and the ways that they took.
// A number counts the commands of a batch, or the keys of a transaction.
func TestFallbacks(t *testing.T) {
	for _, tc := range []struct {
		pipeline, outcomes, ways, replies string
		timeouts                          time.Duration // after which it is given up; repeated ways are then named once
	}{
		{"INCR a", "ok", "batch", "1", 0},
		{"INCR a", "locked ok", "batch txn", "1", 0},
		{"GET a", "locked ok", "batch txn", "nil", 0},
		{"INCR a;GET b", "locked ok", "batch txn2", "1,nil", 0},
		{"INCR a;INCR b", "locked oom ok", "batch2 txn2 txn txn", "1,1", 0},
		{"INCR a", "locked oom", "batch txn", "-OOM", 0},
		{"INCR a", "locked large locked ok", "batch txn alone alone", "1", 0},
		{"INCR a", "locked stuck!", "batch txn", "-TRYAGAIN", 1},
		{"INCR a", "locked large locked!", "batch txn alone", "-TRYAGAIN", 1},

		{"INCR a", "deferred ok", "batch batch", "1", 0},
		{"INCR a", "deferred locked ok", "batch batch txn", "1", 0},
		{"INCR a", "deferred skipped deferred ok", "batch batch batch alone", "1", 0},
		{"INCR a", "skipped deferred deferred ok", "batch batch batch alone", "1", 0},
		{"INCR a", "deferred deferred limit ok", "batch batch alone txn", "1", 0},
		{"INCR a", "deferred deferred limit large", "batch batch alone txn", "-ERR", 0},
		{"INCR a;INCR b", "deferred deferred limit ok", "batch2 batch2 alone txn batch", "1,1", 0},
		{"INCR a;INCR a;INCR a", "deferred deferred ok", "batch3 batch3 alone batch2", "1,2,3", 0},
		{"INCR a;INCR a;INCR a;INCR a", "deferred deferred ok", "batch4 batch4 txn", "1,2,3,4", 0},
		{"INCR a;INCR a;INCR a;INCR a", "deferred deferred oom ok", "batch4 batch4 txn alone alone alone alone", "1,2,3,4", 0},
		{"INCR a", "deferred! deferred! locked!", "batch alone", "-TRYAGAIN", 12},

		{"LREM a 1 x", "deferred ok", "batch search", "0", 0},
		{"LREM a 1 x;INCR a", "deferred ok", "batch2 search batch", "0,1", 0},
		{"LREM a 1 x;LREM a 1 y;LREM a 1 z;LREM a 1 w", "deferred deferred ok", "batch4 batch4 txn", "0,0,0,0", 0},
		{"LREM a 1 x", "skipped deferred ok", "batch batch search", "0", 0},
		{"LREM a 1 x", "deferred found deferred ok", "batch search batch alone", "0", 0},
		{"LREM a 1 x", "deferred locked locked ok", "batch search batch txn", "0", 0},

		{"GET a", "limit ok", "batch txn", "nil", 0},
		{"INCR a", "limit", "batch", "-ERR", 0},
		{"GET a;GET b", "limit ok", "batch2 txn batch", "nil,nil", 0},
		{"GET a", "locked oom ok", "batch txn txn", "nil", 0},
		{"MGET a b", "limit ok", "batch txn2", "[nil nil]", 0},
	} {
		t.Run(fmt.Sprint(tc.pipeline, " ", tc.outcomes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, s := newFake(), &scenario{outcomes: strings.Fields(tc.outcomes)}
				f.fate, f.onRead = s.write, s.read
				r := open(t, f, func(c *Config) {
					c.Querier = noQueries{}
				})
				defer end(t, r)
				r.txns = coordinator.New(testOrigin, func(context.Context) txn.Cluster { return s }, nil)
				start := time.Now()
				lines := strings.Split(strings.NewReplacer(" a", " {tag}a", " b", " {tag}b").Replace(tc.pipeline), ";")
				expect(t, do(t, r.Conn(), lines...), strings.Split(tc.replies, ",")...)
				if tc.timeouts > 0 {
					s.ways = slices.Compact(s.ways)
					if took := time.Since(start); (took - tc.timeouts*DefaultTimeout).Abs() > DefaultTimeout/7 {
						t.Errorf("given up after %v, want %d timeouts", took, tc.timeouts)
					}
				}
				if got := strings.Join(s.ways, " "); got != tc.ways {
					t.Errorf("ways %q, want %q", got, tc.ways)
				}
			})
		})
	}
}

// If this fails, pipelines keep reserving keys that have long been free, and so refuse each other.
func TestOldRefusalIsFollowedByABatch(t *testing.T) {
	for outcomes, want := range map[string]string{
		"locked locked ok":             "batch batch txn batch",
		"locked locked ok deferred ok": "batch batch txn batch txn",
		"locked locked ok locked ok":   "batch batch txn batch txn",
	} {
		synctest.Test(t, func(t *testing.T) {
			f, s := newFake(), &scenario{outcomes: strings.Fields(outcomes)}
			f.fate = s.write
			r := open(t, f, func(c *Config) {
				c.Querier = noQueries{}
			})
			defer end(t, r)
			r.txns = coordinator.New(testOrigin, func(context.Context) txn.Cluster { return s }, nil)
			expect(t, do(t, r.Conn(), "INCR "+key(1, "a"), "INCR "+key(2, "b")), "1", "1")
			if got := strings.Join(s.ways, " "); got != want {
				t.Errorf("%s: ways %q, want %q", outcomes, got, want)
			}
		})
	}
}

func TestLargeRepliesGoInPages(t *testing.T) {
	s := subject{cmd: commands(t, "GET a")[0], takesPages: true}
	noMemory := txn.Refusal("OOM no room")
	for last, out := range map[try]outcome{
		{way: inBatch}:                    {reply: kv.ErrorReply(kv.TextReplySize)},
		{way: inTransaction, why: locked}: {reply: kv.ErrorOf(noMemory).Reply(), err: noMemory, commands: 1},
	} {
		next := nextTry(s, last, out)
		if next != (try{inPages, largeReply, restart}) || nextTry(s, next, out).way != answer {
			t.Errorf("after %+v: %+v, want pages and then the answer", last, next)
		}
	}
}

// If this fails, a node that has just been wiped reads or deletes several keys one by one.
func TestSeveralShardsAreAtomicWhileJoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s := newFake(), &scenario{outcomes: []string{"ok"}}
		joined := f.config
		f.config = shard.Empty(testShards)
		r := open(t, f, func(c *Config) {
			c.Querier = noQueries{}
		})
		defer end(t, r)
		r.txns = coordinator.New(testOrigin, func(context.Context) txn.Cluster { return s }, nil)
		time.AfterFunc(time.Second, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.config = joined
			close(f.changed)
			f.changed = make(chan struct{})
		})
		expect(t, do(t, r.Conn(), "MGET "+key(1, "a")+" "+key(2, "b")), "[nil nil]")
		if len(s.ways) == 0 {
			t.Error("the keys were read without a transaction")
		}
	})
}

// flushSink is a paging.Sink that only flushes.
type flushSink struct {
	paging.Sink
	flush func(earlier []kv.Reply)
}

func (s flushSink) Flush(earlier []kv.Reply) bool {
	s.flush(earlier)
	return false
}

// If this fails, a push that arrived before the error of its job was sent can still run.
func TestPipelineFailsBeforeItsErrorIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s := newFake(), &scenario{outcomes: strings.Fields("locked oom oom ok")}
		f.fate = s.write
		r := open(t, f, func(c *Config) {
			c.Querier = noQueries{}
		})
		defer end(t, r)
		r.txns = coordinator.New(testOrigin, func(context.Context) txn.Cluster { return s }, nil)
		c, written := r.Conn(), 0
		sink := flushSink{flush: func(earlier []kv.Reply) {
			written = len(earlier)
			if written > 0 && c.PipelineErr() == nil {
				t.Errorf("%s is written, but the pipeline has not failed", text(earlier[0]))
			}
		}}
		lease := budget.NewPool("work", 64<<20).Lease(nil)
		defer lease.Release()
		lease.Charge(heldReplies + 1)
		ctx := paging.With(budget.With(t.Context(), lease), sink)
		replies := c.Do(ctx, commands(t, "INCR {tag}a", "INCR {tag}b"), Options{})
		expect(t, []string{text(replies[0]), text(replies[1])}, "-OOM", "1")
		if written != 1 {
			t.Errorf("%d replies were written early, want 1", written)
		}
	})
}
