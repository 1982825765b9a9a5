package sim

import "testing"

func TestPatchSpanningReads(t *testing.T) {
	const read, history, torn = "group/machine/read_across.go", "internal/txn/history.go", "SNAPSHOT"
	t.Setenv("SHARDKV_SIM_SEEDS", "1500") // a run ends at its first violation
	killPatchesIn(t, "./txnsim", "TestSpanningReads", []patch{
		{"the history is ignored", read, "!v.history.KeysUnchanged(since, where, c.Keys())", "false", torn},
		{"a mark is taken late", "internal/tooling/sim/txnsim/marks_test.go", "read.Marks[i], nil", "marks[g.gid], nil", torn},
		{"locks are ignored", read, "if locked ||", "if locked && false ||", torn},
		{"only the first shard must be served", read, "v.Accepts(where.Of(key)) != OK {", "v.Accepts(where.Of(key)) == Misrouted {", torn},
		{"an Apply is no write", history, "hashOf, shardOf, true)", "hashOf, shardOf, false)", torn},
		{"a mark fits any replica", history, " || since.Replica != h.end.Replica", "", torn},
		{"an expired key is unchanged", read, " || kv.Expired(value, v.clock)", "", torn},
		{"a Tick deletes unnoticed", "group/machine/expire.go", "m.noteExpiry(data)", "", torn},
		{"a shard arrives unnoticed", "group/machine/moves.go", "m.history.AddShard(s)", "", torn},
		{"only the first key's shard counts", history, "m.Of(keys[i])", "m.Of(keys[0])", torn},
		{"a flush is unnoticed", "group/machine/flush.go", "m.history.AddShard(s)", "", torn},
		{"an eviction is unnoticed", "group/machine/evict.go", "m.noteWrite(tx, s, row, false)", "kept := m.history; m.noteWrite(tx, s, row, false); m.history = kept", torn},
	})
	killPatchesIn(t, "./txnsim", "TestSpanningReadsSeeFieldsExpire", []patch{
		{"an expired field is unchanged", read, " || value.FieldTimes().Due(v.clock)", "", torn},
	})
}

func TestPatchQuorum(t *testing.T) {
	const quorum, stale = "internal/wave/quorum.go", "STALE"
	killPatchesIn(t, "shardkv/internal/wave", "TestConfirmedReadsAreNeverStale", []patch{
		{"a later term counts", quorum, "w.Term != q.Term", "w.Term < q.Term", stale},
		{"any server counts", quorum, "slices.Index(q.Voters, w.Server)", "max(slices.Index(q.Voters, w.Server), 0)", stale},
		{"a voter counts twice", quorum, "q.Voters = slices.Delete(q.Voters, at, at+1)", "", stale},
		{"a minority is enough", quorum, "len(voters)/2 + 1", "len(voters) / 2", stale},
		{"a new term confirms an old one", "internal/wave/message.go", " && a.Quorum.Term == earlier.Quorum.Term", "", stale},
	})
}
