package delivery

import (
	"context"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/shard"
)

// oneLeader is the Table of one shard, whose group a node leads.
type oneLeader struct {
	Table
	node string
}

func (oneLeader) Config() shard.Config                { return shard.Config{Owners: []shard.GID{1}} }
func (oneLeader) Changed() <-chan struct{}            { return nil }
func (l oneLeader) Leader(shard.GID) (string, string) { return l.node, "" }
func (l oneLeader) Replicas(shard.GID) []string       { return []string{l.node} }

// stacks answers with the stack of the goroutine that sends. A request that is true gets no answer.
type stacks struct{}

func (stacks) Send(ctx context.Context, _ string, _ shard.GID, requests []Request[bool]) ([]string, error) {
	if requests[0].Body {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return []string{string(debug.Stack())}, nil
}

func (stacks) Judge(Request[bool], shard.GID, string) (Reason, bool) { return Reason{}, true }

func TestLocalLeaderIsCalledDirectly(t *testing.T) {
	for _, leader := range []string{"self", "other"} {
		synctest.Test(t, func(t *testing.T) {
			d := Open(oneLeader{node: leader}, 1, "self", time.Minute, nil)
			defer d.Close()
			s := NewService(d, stacks{})
			stack := s.Deliver(t.Context(), Request[bool]{})[0].Answer
			if strings.Contains(stack, ").Deliver(") != (leader == "self") {
				t.Errorf("leader %s was called from\n%s", leader, stack)
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			start := time.Now()
			out := s.Deliver(ctx, Request[bool]{Body: true})[0]
			if took := time.Since(start); took != time.Millisecond || out.Final || !out.InDoubt {
				t.Errorf("a call to leader %s was given up after %v: %+v", leader, took, out)
			}
		})
	}
}

// groups answers with the group that is asked.
type groups struct{}

func (groups) Send(_ context.Context, _ string, gid shard.GID, _ []Request[bool]) ([]shard.GID, error) {
	return []shard.GID{gid}, nil
}

func (groups) Judge(Request[bool], shard.GID, shard.GID) (Reason, bool) { return Reason{}, true }

func TestRequestMayNameItsGroup(t *testing.T) {
	for _, leader := range []string{"self", "other"} {
		d := Open(oneLeader{node: leader}, 1, "self", time.Minute, nil)
		if got := NewService(d, groups{}).Deliver(t.Context(), Request[bool]{Group: 2})[0].Answer; got != 2 {
			t.Errorf("leader %s: group %d was asked", leader, got)
		}
		d.Close()
	}
}
