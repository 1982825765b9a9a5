package eviction

import (
	"context"
	"fmt"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// expiringReplica has a cache of 100 keys and 1,100 bytes. Its Ticks never finish another database.
type expiringReplica struct {
	Replica
	expired int
}

func (r expiringReplica) ReadCache(_ uint8, fn func(cache.Keyspace)) error {
	fn(cache.Keyspace{
		Usage:       cache.Usage{Bytes: 1100, Keys: 100, Exact: true},
		KeysByShard: []int64{100},
		Busy:        func([]byte) bool { return false },
		Walk: func(_ shard.ID, _ uint64, limit int, visit func([]byte, kv.Value)) (uint64, bool) {
			for i := range limit - r.expired {
				visit(fmt.Append(nil, i), kv.Value{})
			}
			return 0, true
		},
	})
	return nil
}

func (expiringReplica) Tick(context.Context) (machine.Result, error) {
	return machine.Result{More: true}, nil
}

func TestRoundDefersOnlyIfExpiredKeysCoverTheExcess(t *testing.T) {
	for expired, defers := range map[int]bool{0: false, 2: false, 20: true} {
		e, _ := smallCache()
		e.replica = expiringReplica{expired: expired}
		e.published.Load().Expiry = e.view().Clock()
		d := e.term.Load().open(e.view().Cache(0))
		d.grant.Store(&cache.Grant{Share: 1000, Allowance: 1000})
		_, res, err := e.runRound(t.Context(), d, 0)
		if err != nil || res.More != defers || (d.ages == cache.Ages{}) != defers {
			t.Errorf("%d expired keys: deferred %v, ages %v, %v", expired, res.More, d.ages, err)
		}
	}
}
