package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/local/budget"
)

// memory checks that large reads and transactions draw from the caller's lease, leave only
// their replies in it, and have no effect if they are refused.
func (r txnRig) memory() {
	const fields = 30_000 // beyond kv.MediumRoom
	var line strings.Builder
	for i := range fields {
		fmt.Fprintf(&line, " %d v", i)
	}
	r.want(fmt.Sprint(fields), "HSET %s%s", r.a, &line)
	pool := budget.NewPool("work", 64<<20)
	lease := pool.Lease(nil)
	ctx := budget.With(r.t.Context(), lease)
	for _, n := range r.nodes {
		reply := newTxnClient(r.t, n).Do(ctx, []kv.Command{parseLine("HGETALL " + r.a)}, r.opt)[0]
		if len(reply.Items) != 2*fields || lease.Held() != int64(reply.Footprint()) {
			r.t.Errorf("%d items %q, and %d bytes are held", len(reply.Items), reply.Data, lease.Held())
		}
		lease.Release()
	}
	request := multi("INCR "+r.b, "HGETALL "+r.a)
	if reply, err := r.Run(ctx, request, false); len(reply.Items) != 2*fields || lease.Held() != 0 {
		r.t.Errorf("%d items, %v, and %d bytes are held", len(reply.Items), err, lease.Held())
	}

	for range 2 { // the second overdraws
		if err := pool.Lease(nil).Grow(ctx, 40<<20); err != nil {
			r.t.Fatal(err)
		}
	}
	short, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if _, err := r.Run(short, request, false); err == nil || !strings.HasPrefix(err.Error(), "OOM") || lease.Held() != 0 {
		r.t.Errorf("without memory: %v, and %d bytes are held", err, lease.Held())
	}
	r.EndPipeline()
	if reply, err := r.Run(ctx, multi("INCR "+r.b), false); reply.Int != 2 {
		r.t.Errorf("a small transaction: %d, %v", reply.Int, err)
	}
}
