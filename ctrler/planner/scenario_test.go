package planner

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"shardkv/ctrler/planner/affinity"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// TestScenarios runs the files in testdata. Their commands:
//
//	cluster [shards=] [replicas=] [min-groups=] [version=] [ring]   begin anew
//	host NAME... [zone=] [machine=] [weight=] [max=] [free=MiB] [short=] [seed=] [roles=(GID,...)] [auto]
//	pinned NAME... gid=    a group that has formed on hosts with its role
//	down NAME..., up NAME..., remove NAME..., leave gid=, pause, resume, new-leader
//	permits [NAME...]      the hosts that hold one
//	break NAME             its groups' replicas do not run
//	disk NAME... MiB= [min-free=MiB]   the space for its replicas
//	stall NAME             copies to it make no progress
//	stored percent=        what shards take on disk
//	voters n=              the wanted count of all groups
//	min-groups n=, max-groups n=
//	rebalance-after s=
//	load [MiB=] [traffic=] [gid=] [first=]   of each shard, or the first few of one group
//	commit SHARD... rate=  the first shard steadily commits with each other; without shards, all such load ends
//	colocate on=           cluster.colocate
//	writes all= spanning= rounds=   report these rates, and show the warnings
//	sets                   show the sets, and the owners of their shards
//	wait s=                let time pass, and show the plans that are logged
//	plan                   show the plan
//	drain NAME [quiet]
//	rest [quiet]           go on until time changes nothing, and show the cluster
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var m *model
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "cluster" {
				m = newModel(t, number(t, d, "shards", 48), number(t, d, "replicas", 3))
				m.in.Version = version.Cluster(number(t, d, "version", int(version.Latest)))
				m.in.Ring = d.HasArg("ring")
				m.in.MinGroups = number(t, d, "min-groups", 0)
				return ""
			}
			defer m.checkDeterministic()
			return m.command(t, d)
		})
	})
}

func number(t *testing.T, d *datadriven.TestData, key string, otherwise int) int {
	d.MaybeScanArgs(t, key, &otherwise)
	return otherwise
}

func (m *model) command(t *testing.T, d *datadriven.TestData) string {
	var names []string
	for _, a := range d.CmdArgs {
		if len(a.Vals) == 0 && a.Key != "auto" {
			names = append(names, a.Key)
		}
	}
	var out strings.Builder
	logged := func(p Plan) {
		for _, s := range p.Steps {
			if p.Decision != nil && s.Waiting == "" && !d.HasArg("quiet") && s.Reason != "it is forming" {
				fmt.Fprintln(&out, s)
			}
		}
	}
	gid := shard.GID(number(t, d, "gid", 0))
	switch d.Cmd {
	case "host":
		for _, name := range names {
			m.configure(t, d, name)
		}
	case "pinned":
		m.voters[gid] = names
		m.follow()
	case "down", "up":
		for _, name := range names {
			m.down[name] = d.Cmd == "down"
		}
	case "permits":
		m.in.Stopping = names
	case "break":
		m.broken = names[0]
	case "disk":
		for _, name := range names {
			m.disks[name] = int64(number(t, d, "MiB", 0)) << 20
			m.hosts[name].MinFree = int64(number(t, d, "min-free", 0)) << 20
		}
	case "stall":
		m.stalled = names[0]
	case "stored":
		m.ratio = float64(number(t, d, "percent", 0)) / 100
	case "new-leader":
		m.in.Memory = Memory{}
	case "remove":
		m.in.Removed["id-"+names[0]] = true
	case "leave":
		delete(m.in.Config.Groups, gid)
		m.left[gid] = true
		m.place()
	case "pause", "resume":
		m.decide(m.in.Layout.Pause(d.Cmd == "pause"))
	case "voters":
		m.in.Replicas = number(t, d, "n", 0)
	case "min-groups":
		m.in.MinGroups = number(t, d, "n", 0)
	case "max-groups":
		m.in.MaxGroups = number(t, d, "n", 0)
	case "rebalance-after":
		m.in.Timing.Settle = 1000 * int64(number(t, d, "s", 0))
	case "load":
		left := number(t, d, "first", len(m.in.Shards))
		for id, l := range m.in.Shards {
			if (gid == 0 || m.in.Config.Owners[id] == gid) && left > 0 {
				m.in.Shards[id] = Load{int64(number(t, d, "MiB", int(l.Bytes>>20))) << 20, float64(number(t, d, "traffic", int(l.Traffic)))}
				left--
			}
		}
	case "commit":
		m.commit(names, float64(number(t, d, "rate", 100)))
	case "colocate":
		d.ScanArgs(t, "on", &m.in.Colocate)
	case "writes":
		for range number(t, d, "rounds", 1) {
			m.in.Writes = m.in.Writes.Next(float64(number(t, d, "all", 0)), float64(number(t, d, "spanning", 0)))
		}
		return strings.Join(Next(m.input()).Warnings, "\n")
	case "sets":
		for _, set := range m.in.Layout.Together {
			fmt.Fprintln(&out, set, "in", apply(set, func(id shard.ID) shard.GID { return m.in.Config.Owners[id] }))
		}
	case "wait":
		for end := m.in.Now + 1000*int64(number(t, d, "s", 0)); m.in.Now < end; {
			logged(m.tick(max(1000, (end-m.in.Now)/4)))
		}
	case "plan":
		return render(Next(m.input()))
	case "drain":
		order := Drain
		if d.HasArg("cancel") {
			order = CancelDrain
		}
		steps, decision, err := order(m.input(), names[0])
		if err != nil {
			return "refused: " + err.Error()
		}
		m.decide(decision)
		if !d.HasArg("quiet") {
			return render(Plan{Steps: steps})
		}
	case "rest":
		last := m.rest(logged)
		return out.String() + m.render() + render(last)
	default:
		t.Fatalf("unknown command %s", d.Cmd)
	}
	return out.String()
}

func (m *model) commit(names []string, rate float64) {
	if len(names) == 0 {
		m.in.Links = nil
		return
	}
	ids := apply(names, func(name string) shard.ID {
		n, _ := strconv.Atoi(name)
		return shard.ID(n)
	})
	for _, id := range ids[1:] {
		m.in.Links = append(m.in.Links, affinity.Link{Pair: affinity.Pair{A: ids[0], B: id}, Rate: rate, Rounds: 3})
		m.in.Shards[ids[0]].Traffic += rate
		m.in.Shards[id].Traffic += rate
	}
}

func (m *model) configure(t *testing.T, d *datadriven.TestData, name string) {
	h := m.hosts[name]
	if h == nil {
		h = m.add(name, "", 1)
	}
	d.MaybeScanArgs(t, "zone", &h.Zone)
	d.MaybeScanArgs(t, "machine", &h.Machine)
	d.MaybeScanArgs(t, "weight", &h.Weight)
	d.MaybeScanArgs(t, "max", &h.MaxReplicas)
	d.MaybeScanArgs(t, "short", &h.Short)
	d.MaybeScanArgs(t, "seed", &h.Seed)
	h.Free = int64(number(t, d, "free", int(h.Free>>20))) << 20
	h.MinFree = int64(number(t, d, "min-free", int(h.MinFree>>20))) << 20
	if roles, ok := d.Arg("roles"); ok {
		h.Auto, h.Roles = false, apply(roles.Vals, func(s string) shard.GID { n, _ := strconv.Atoi(s); return shard.GID(n) })
	}
	h.Auto = h.Auto || d.HasArg("auto")
}

func render(p Plan) string {
	var b strings.Builder
	for _, s := range p.Steps {
		fmt.Fprintln(&b, "step:", s)
	}
	for _, w := range p.Warnings {
		fmt.Fprintln(&b, "warning:", w)
	}
	if b.Len() == 0 {
		return "at rest\n"
	}
	return b.String()
}

// render shows each group's hosts and shards, and how many shards each host holds.
func (m *model) render() string {
	var b strings.Builder
	counts, held := m.in.Config.Counts(), map[string]int{}
	for _, gid := range slices.Sorted(maps.Keys(m.voters)) {
		fmt.Fprintf(&b, "  %4d on %s", gid, strings.Join(m.voters[gid], " "))
		if gid != 0 {
			fmt.Fprintf(&b, ": %d", counts[gid])
		}
		if _, planned := m.in.Layout.Groups[gid]; !planned {
			b.WriteString(" (not in the layout)")
		}
		b.WriteString("\n")
		for _, name := range m.voters[gid] {
			held[name] += counts[gid]
		}
	}
	fmt.Fprintln(&b, "  shards by host:", strings.TrimPrefix(fmt.Sprint(held), "map"))
	return b.String()
}
