package consistency

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
)

const (
	// Stride is the distance between the indexes that no store transaction spans, so
	// that every replica can read its state exactly there.
	Stride = 32
	// Once the leader has applied nothing for idleFor, its replicas are likely at one
	// index, and it need not extend its log. idleTries bounds the wait.
	idleFor   = 100 * time.Millisecond
	idleTries = 5

	pinTimeout  = 2 * time.Second
	hashTimeout = 2 * time.Minute
)

// Align rounds an index up to a multiple of Stride.
func Align(index uint64) uint64 { return (index + Stride - 1) / Stride * Stride }

// survey holds the replicas' hashes of one span at one index.
type survey struct {
	index, term     uint64
	members, voters int // including those that did not reply
	replies         []reply
}

type reply struct {
	server string
	voter  bool
	pin    string
	index  uint64
	hashes Hashes
	err    error
}

// survey asks all members, and leaves out those that fail or lag too far behind.
func (c *Checker) survey(ctx context.Context, span Span) (out survey) {
	if !c.Throttle.acquire(ctx) {
		return out
	}
	defer c.Throttle.release()
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	for range idleTries {
		if was := c.Group.Applied(); !wake.Sleep(ctx, idleFor) || c.Group.Applied() == was {
			break
		}
	}
	st := c.Group.Raft()
	out.term, out.members = st.Term, len(st.Servers)
	for _, s := range st.Servers {
		out.replies = append(out.replies, reply{server: s.ID, voter: s.Voter})
		if s.Voter {
			out.voters++
		}
	}
	pinning, done := context.WithTimeout(ctx, pinTimeout)
	out.each(func(r *reply) { r.pin, r.index, r.err = c.Group.Pin(pinning, r.server) })
	done()
	same := true
	for _, r := range out.replies {
		same = same && r.index == out.replies[0].index
		out.index = max(out.index, r.index)
	}
	out.replies = slices.DeleteFunc(out.replies, func(r reply) bool { return r.index+reconcile.MaxLag < out.index })
	if !same {
		out.index = Align(out.index)
	}
	out.each(func(r *reply) { r.hashes, r.err = c.Group.Hash(ctx, r.server, r.pin, out.index, span) })
	return out
}

// each calls fn for all replies concurrently and drops those that failed.
func (v *survey) each(fn func(*reply)) {
	var wg sync.WaitGroup
	for i := range v.replies {
		wg.Go(func() { fn(&v.replies[i]) })
	}
	wg.Wait()
	v.replies = slices.DeleteFunc(v.replies, func(r reply) bool { return r.err != nil })
}

// complete reports whether every member replied.
func (v *survey) complete() bool { return len(v.replies) == v.members }

func (v *survey) tally(s shard.ID) outcome {
	var votes []vote
	for _, r := range v.replies {
		votes = append(votes, vote{r.server, r.voter, r.hashes[s]})
	}
	return tally(votes, v.voters)
}

// mismatch describes how a server that replied differs from the majority.
func (v *survey) mismatch(server string, s shard.ID) Mismatch {
	r := v.replies[slices.IndexFunc(v.replies, func(r reply) bool { return r.server == server })]
	return Mismatch{r.pin, v.index, s, r.hashes[s], v.tally(s).Hash}
}
