package coordinator

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
)

// A reply shares the values that were loaded for it. If they counted twice, a read of
// more than half of a request's memory would be refused.
func TestRepliesCountOnce(t *testing.T) {
	const values, valueBytes = 10, 100_000
	synctest.Test(t, func(t *testing.T) {
		g := newOneGroup()
		c := New(1, func(context.Context) txn.Cluster { return g }, nil)
		defer c.Close()
		run := func(ctx context.Context, op kv.Op, args ...[]byte) (kv.Reply, error) {
			return c.Run(ctx, Request{Body: func(ctx context.Context, tx Tx) (kv.Reply, error) {
				reply, err := tx.Exec(kv.Command{Op: op, Args: args})
				if err != nil {
					return reply, err
				}
				return reply, budget.From(ctx).Grow(ctx, int64(tx.KeepReply(reply)))
			}})
		}
		var keys [][]byte
		for i := range values {
			keys = append(keys, fmt.Append(nil, i))
			if _, err := run(t.Context(), kv.OpSet, keys[i], make([]byte, valueBytes)); err != nil {
				t.Fatal(err)
			}
		}
		lease := budget.New(budget.Limits{Work: 64 << 20, Request: values * valueBytes * 5 / 4}).Work.Lease(nil)
		defer lease.Release()
		reply, err := run(budget.With(t.Context(), lease), kv.OpMGet, keys...)
		if err != nil || len(reply.Items) != values {
			t.Fatalf("%d values: %v", len(reply.Items), err)
		}
		if lease.Held() != int64(reply.Footprint()) {
			t.Errorf("a reply of %d bytes holds %d", reply.Footprint(), lease.Held())
		}
	})
}
