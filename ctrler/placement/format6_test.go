package placement

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"shardkv/ctrler/planner/layout"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
)

func TestVersion6LogIsUnchanged(t *testing.T) {
	r := &replica{rows{}, New()}
	sum := sha256.New()
	apply := summedLog(t, r, sum)
	colocate := func(sets ...[]shard.ID) layout.Decision {
		next := r.state.layout.Next()
		next.Together = sets
		return layout.Decision{Layout: next}
	}
	caches := settings.Caches{Num: 7, List: []settings.Cache{{DB: 1, Size: 900, Volatile: true}, {DB: 2, Size: 800}}}
	cluster := clusterOfVersion5(t)
	cluster.Placement = Balanced
	apply(CreateCluster{Cluster: cluster}, true)
	apply(Upgrade{version.V5}, true)
	apply(settings.CacheEdit{To: caches}, false)
	apply(colocate([]shard.ID{0, 7}), false)
	apply(Upgrade{version.V6}, true)
	apply(settings.CacheEdit{To: caches}, true)
	apply(settings.CacheEdit{From: 6, To: settings.Caches{Num: 9}}, true)
	apply(settings.CacheEdit{From: 7, To: settings.Caches{Num: 7}}, true)
	apply(settings.CacheEdit{From: 7, To: settings.Caches{Num: 8}}, true)

	r.create(t, 1, 2, 3)
	apply(Join{Assents: r.assents(1)}, true)
	apply(colocate([]shard.ID{0, 8}), false)
	apply(colocate([]shard.ID{0, 1}, []shard.ID{1, 2}), false)
	apply(colocate([]shard.ID{0, 7}, []shard.ID{1, 3, 6}), true)
	apply(Join{Assents: r.assents(2, 3)}, true)
	apply(Leave{GIDs: []shard.GID{1}}, true)
	apply(colocate(), true)
	formattest.Bytes(t, fmt.Appendf(nil, "%x", sum.Sum(nil)), "1388ce3ca32a2e7e402195878ca8b00ec2fa0b631398d96da7e101c191aced2f")
}
