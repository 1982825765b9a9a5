package group

import (
	"testing"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// If this fails, the first transaction in an idle group commits with an expired
// stamp, and gets -TIMEOUT if the leader dies.
func TestLoadOfIdleGroupTellsRecentLogTime(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "a")
	w.openAll(1)
	w.config(all(1)...)
	w.do(1, 1, "SET", "k", "v")
	g := w.leader(1)

	const idle = shard.LaneTTL * 3 / 4 // no lane expires, which would write to the log
	recent := time.Now().UnixMilli() + idle
	w.mu.Lock()
	w.skew[nodeID("a")] = idle
	w.mu.Unlock()
	w.await("the later time", func() bool { return g.clock.Stamp(g.replica.Term()) > recent })

	answers, err := g.Query(t.Context(), consensus.Witness{}, []txn.Query{{Kind: txn.Load}})
	must(t, err)
	if age := recent - answers[0].Clock; age > 0 {
		t.Errorf("the log time is %d ms old", age)
	}
}
