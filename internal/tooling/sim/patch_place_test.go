package sim

import "testing"

func TestPatchPlacement(t *testing.T) {
	const hosts, dispose, ctrler = "internal/reconcile/hosts.go", "ctrler/planner/layout/dispose.go", "ctrler/placement/layout.go"
	const target, schedule, choose = "ctrler/planner/target.go", "ctrler/planner/schedule.go", "ctrler/planner/choose.go"
	t.Setenv("SHARDKV_SIM_SEEDS", "1000") // a run ends at its first violation
	killPatchesIn(t, "./placesim", "TestSeeds", []patch{
		{"a voter goes before its successor votes", hosts, "g.voters() > voters &&", "g.voters() >= voters &&", "MAJORITY"},
		{"a leaving group waits for a dead newcomer", "ctrler/planner/shards.go", "len(filter(arriving, gone)) == len(arriving)", "len(arriving) == 0", "CONVERGE"},
		{"a leaving group waits for one that cannot form", "ctrler/planner/balance.go", "g.known && slices.Equal(g.hosts, g.target)", "g.known", "CONVERGE"},
		{"a live voter goes before a dead one", hosts, "if s.Voter && !s.Reachable {", "if s.Voter && false {", "MAJORITY"},
		{"a newcomer votes before it has caught up", hosts, "wanted(s) && g.spare(s)", "wanted(s) && !s.Voter", "MAJORITY"},
		{"a swap demotes a wanted host", hosts, "return g.servers[i], true", "return g.servers[0], true", "CONVERGE|MAJORITY"},
		{"a leader admits whatever is offered", hosts, "invited.admit()", "g.admit()", "CONVERGE"},
		{"the layout alone deletes", dispose, "(m == nil || !l.Unassigned(r.Host, r.GID) || !l.completeWithout(r, *m))", "!l.Unassigned(r.Host, r.GID)", "DELETE"},
		{"a member is deleted", dispose, "if s.ID == r.Server {", "if false {", "DELETE"},
		{"the leader is asked only once", dispose, "case !r.Closed:", "case false:", "DELETE"},
		{"a donor is retired", ctrler, "if p.donor == gid || p.receiver == gid {", "if p.receiver == gid {", "RETIRE"},
		{"a join evens out the shards", "ctrler/placement/next.go", "case s.planned(changed):", "case false:", "UNDO"},
		{"a silent host is dropped without a successor", target, "case h.removed && c.pick", "case c.pick", "MAJORITY"},
		{"zones are not spread", target, "h.Auto && limit.crowding(g, h, h) != crowding{}", "false", "ZONES|MACHINES"},
		{"machines are not spread", "ctrler/planner/domains.go", "l.machine = 1", "l.machine = voters", "MACHINES"},
		{"a full disk gets a replica", choose, "!c.hasRoom(h, g)", "false", "LIMIT"},
		{"replicas stay on a short disk", target, "c.relieve, ", "", "DISK|CONVERGE"},
		{"a host receives two snapshots", schedule, "g.formed && s.receiving[ch.to] != nil", "false", "LIMIT"},
		{"a host is removed before it is empty", schedule, "case s.uses(h) || len(h.Holds) > 0:", "case false:", "DELETE"},
		{"a paused planner decides", schedule, "!c.in.Layout.Paused && ", "", "IDLE"},
		{"shards move without a gain", "ctrler/planner/balance.go", "minGain = 1", "minGain = -1000", "CONVERGE|REST"},
	})
	const formation = "ctrler/planner/formation.go"
	killPatchesIn(t, "./placesim", "TestFormation", []patch{
		{"a seed only has to clear a proposal", formation, "others = others[min(missing, len(others)):]", "others = nil", "SECOND"},
		{"any host stands beside enough seeds", formation, "others = []string{self}", "others = nil", "SECOND"},
	})
}

func TestPatchColocation(t *testing.T) {
	const sets, shards = "ctrler/planner/sets.go", "ctrler/planner/shards.go"
	t.Setenv("SHARDKV_SIM_SEEDS", "100")
	killPatchesIn(t, "./placesim", "TestColocation", []patch{
		{"a set has any size", sets, "float64(c.bytesOf(set)) <= limit", "limit > 0", "SHARE"},
		{"a full set trades shards", sets, "memberBonus = 4", "memberBonus = 1", "CONVERGE|REST"},
		{"a burst makes a set", sets, "l.Steady() && ", "", "NOISE"},
		{"a uniform load makes a set", sets, "minContrast = 4", "minContrast = 0", "NOISE"},
		{"idle shards keep their places", sets, "sets := partition{}", "sets := partitionOf(c.in.Layout.Together)", "STALE|SHARE"},
		{"sets never expire", sets, "c.in.Now-last >= c.in.Timing.Rest", "false", "STALE"},
		{"a new leader forgets the sets", sets, "cmp.Or(c.in.Memory.Linked[id], c.in.Now)", "cmp.Or(c.in.Memory.Linked[id])", "REST"},
		{"sets are not gathered", shards, "if !leaving {", "if false {", "APART"},
		{"load parts a set", shards, "c.sets, true, loadStop", "nil, true, loadStop", "APART"},
		{"a new group parts a set", shards, "c.sets, l.ByTraffic", "nil, l.ByTraffic", "APART"},
		{"a leaving group parts a set", shards, "c.sets, c.in.Layout.ByTraffic", "nil, c.in.Layout.ByTraffic", "APART"},
	})
}
