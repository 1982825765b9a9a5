package sim

import "testing"

func TestPatchPipelineOrder(t *testing.T) {
	const disorder = "in strict order"
	killPatchesIn(t, "shardkv/node", "TestPipelinesKeepTheirOrder", []patch{
		{"writes of several shards share a round", "node/router/pipeline.go", "\tp := pipeline{c: c,",
			"\topt.Ordered = opt.Ordered && !slices.ContainsFunc(cmds, kv.Command.IsWrite)\n\tp := pipeline{c: c,", disorder},
		{"reads of several groups are not checked", "node/router/ordered_reads.go", "if p.opt.ReadOnly && p.c.r.cfg.MaxStaleness > 0 {", "if true {", disorder},
	})
}

// Each rule of contention is switched off. One that no scenario misses should be deleted.
func TestPatchContention(t *testing.T) {
	const rules, spanning = "node/router/contention/", "node/router/spanning/"
	const over = "over the limit"
	for scenario, patches := range map[string][]patch{
		"idle_keys": {
			{"no key is idle", rules + "keys.go", ".score > 0", ".score > maxIdleScore", over},
			{"a refused batch does not wait", spanning + "runner.go", "maxRefusals = 5", "maxRefusals = 1", over},
		},
		"contended_keys": {
			{"a contended key is no home", spanning + "advisor.go", "if home == 0 {", "if true {", over},
			{"no key is avoided", rules + "keys.go", "lastingFrom = 300", "lastingFrom = refusalPeriod", over},
			{"two contended keys are locked", rules + "keys.go", "contendedFrom = 2", "contendedFrom = 1 << 30", over},
		},
		"anchored_queue": {
			{"scripts have no anchor", rules + "anchors.go", "now >= anchor.contendedUntil", "true", over},
			{"commands follow no anchor", rules + "anchors.go", "now + spanningFor", "0", over},
		},
		"undeclared_keys": {
			{"no key is predicted", rules + "predictor.go", "; known.confirmed {", "; false {", over},
			{"pops do not queue", rules + "predictor.go", "now < recent.until", "false", over},
		},
		"ordered_pipelines": {
			{"pipelines never queue from the start", rules + "collisions.go", "collidingFor = 5000", "collidingFor = 0", over},
			{"nobody takes the token", spanning + "runner.go", "defer r.takeToken(via.caches)()", "", over},
		},
		"convoy": {
			{"a convoy is not drained", "internal/txn/convoy.go", "t.convoy.drainLeft > 0", "false", over},
		},
		"stalling_participant": {
			{"no group is late", rules + "latencies.go", "late = gid", "", over},
		},
	} {
		killPatchesIn(t, "shardkv/node", "TestScenarios/"+scenario, patches)
	}
}
