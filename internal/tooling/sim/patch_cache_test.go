package sim

import "testing"

func TestPatchEviction(t *testing.T) {
	const evict, caches = "group/machine/evict.go", "group/machine/caches.go"
	t.Setenv("SHARDKV_SIM_SEEDS", "100")
	killPatchesIn(t, "./txnsim", "TestEviction", []patch{
		{"a locked key is evicted", evict, "!m.txns.Empty() &&", "false &&", "EVICTED"},
		{"an entry takes all its keys", evict, "!usage.MayEvict(size)", "!usage.Exact", "EVICTED"},
		{"an outdated grant is believed", evict, "e.grant.Share != usage.Allowance", "false", "EVICTED"},
		{"a lasting key is evicted", evict, "usage.Volatile &&", "false &&", "EVICTED"},
		{"old settings replace new ones", caches, ".Caches.Num < next.Num", ".Caches.Num != next.Num && next.Num > 0", "EVICTED"},
		{"an outdated length is believed", evict, " || w.byHash[hash%writeSlots] >= at", "", "USAGE|REPLICA|EVICTED"},
		{"an expired key still counts", "group/machine/expire.go", "m.measureRow(s, data, val, -1)", "", "USAGE"},
		{"a flushed key still counts", "group/machine/flush.go", "t.EmptyCache(db)", "", "USAGE"},
	})
}
