package sim

import "testing"

func TestPatchOverload(t *testing.T) {
	const pkg = "node/router/overload"
	const limit, gate, ticket, meter = pkg + "/limit/limit.go", pkg + "/gate.go", pkg + "/ticket.go", pkg + "/meter.go"
	const waitlist = "internal/base/waitlist/waitlist.go"
	for scenario, patches := range map[string][]patch{
		"long_queue": {
			{"waiting in a group is ignored", limit, " || p.Latency-s.work() > s.toleratedWait()", "", "SLOW"},
			{"a limit is never forgotten", limit, "s.Limit = max(min(s.Limit, 2*s.peak), Min)", "", "REST"},
			{"an overloaded group lets all pass", ticket, " && !s.gate.overloaded()", "", "SLOW|REFUSED"},
		},
		"slow_disk": {
			{"work counts as waiting", limit, "max(work/2, s.Target()-work)", "s.Target()-work", "RATE|REFUSED"},
			{"a slow group refuses", ticket, "waited > c.timeout/2 && !s.gate.overloaded()", "false", "REFUSED"},
		},
		"send_queue": {
			{"a send queue counts as work", limit, "min(p.Latency, 2*p.Flight)", "p.Latency", "SLOW|REFUSED"},
			{also, meter, "min(latency-flight, most*target)", "0 * most * target", ""},
		},
		"one_processor": {
			{"the run queue is ignored", limit, "return lacksProcessor || ", "return false && lacksProcessor || ", "SLOW|RATE"},
			{"the run queue limits a slow group", limit, "max(s.Target(), p.Latency/runQueuePasses)", "s.Target() / 4", "RATE|REFUSED"},
		},
		"few_costly_requests":      {{"no hang-up cuts the limit", ticket, "s.gate.cut()", "", "RATE"}},
		"slow_group_with_hang_ups": {{"every hang-up cuts the limit", limit, "if s.uncutPeriods == 0 {", "if true {", "RATE|REFUSED"}},
		"memory":                   {{"a wait for memory is ignored", ticket, "slices.Clone(t.shares[:t.entered])", "t.shares[:0]", "SLOW"}},
		"large_writes":             {{"large writes wait no longer than others", ticket, "kind != LargeWrite && waited >= c.timeout", "waited >= c.timeout", "REFUSED"}},
		"forwarded":                {{"a forwarded script waits like others", ticket, "ctx.Err() != nil, kind == Forwarded", "ctx.Err() != nil", "REFUSED|WAIT"}},
		"huge_requests":            {{"all sizes share a queue", gate, "min(bits.Len64(uint64(weight/2))/2, largeSize-1)", "bits.Len(0)", "WAIT"}},
		"hang_ups": {
			{"the oldest always goes first", waitlist, "next = l.firstYoung()", "", "RATE"},
			{"nobody is refused before a hang-up", ticket, " && s.gate.passesOver(s.waiter)", " && false", "REFUSED"},
		},
		"hang_ups_behind_the_gate": {
			{"a hang-up behind the gate is ignored", ticket, "hungUp && s.waiter != nil", "hungUp && s.waiter != nil && i >= t.entered", "RATE"},
			{"a late reply does not shorten the wait", waitlist, "p.element.Value.(*entry[T]).waited\n", "time.Since(p.element.Value.(*entry[T]).since)\n", "RATE"},
		},
		"long_pipelines": {{"begun work queues anew", waitlist, "l.young = place.element", "l.entries.MoveToBack(place.element)", "RATE"}},
		"stray_hang_up":  {{"one hang-up changes the order for long", waitlist, "l.passes--\n\t\tnext", "next", "REFUSED|WAIT"}},
	} {
		killPatchesIn(t, "shardkv/"+pkg, "TestScenarios/"+scenario, patches)
	}
}
