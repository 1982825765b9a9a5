package sim

import (
	"slices"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// TestDisasters lets groups die at any moment. Each is abandoned, or recovered from
// any prefix of its log. Only the keys of a shard whose newest copy died are excused
// from the oracles, and the keys that replace them are not.
func TestDisasters(t *testing.T) {
	runDisasters(t, 3, 0,
		"died pulling", "died gcing", "died leaving", "died bepulling", "died with a journal", "two dead", "died during a repair",
		"survivor several configs behind", "survivor serves what another group does", "abandoned", "abandoned after leave",
		"empty shard", "stale shard", "abandoned gid used again")
}

// runDisasters takes the deaths and cancellations in 1,000 steps, and what some seed must reach.
func runDisasters(t *testing.T, deaths, cancels int, reach ...string) {
	explore(t, testsize.SimSeeds(t, 12, 120), reach, func(seed uint64) testsize.Reached {
		if t.Failed() {
			return nil
		}
		d := &disasters{world: newWorld(seed, sound), seen: map[string]int{}}
		if d.run(deaths, cancels); d.verdict != "" {
			t.Errorf("seed %d: %s", seed, d.verdict)
		}
		return d.seen
	})
}

// disasters is a world with dying groups, an operator, and the ctrler's repair loop.
type disasters struct {
	*world
	dead       [maxGID + 1]*group
	abandoned  [maxGID + 1]bool
	heard      [maxGID + 1]migrate.Inventory // the answer that came last, however old
	deaths     int
	generation uint64
	cancelling []migrate.Inventory // of the groups that a cancellation pauses
	seen       map[string]int
}

func (d *disasters) run(deaths, cancels int) {
	d.ctrler.do(placement.Upgrade{To: version.Latest})
	d.ctrler.keepDisks = true
	for i := 0; i < 2*steps && d.verdict == ""; i++ {
		d.step()
		switch gid, p := shard.GID(1+d.n(maxGID)), d.n(1000); {
		case p < deaths:
			d.kill(gid)
		case p < deaths+cancels:
			d.beginCancel()
		case p < 100:
			d.mend(gid)
		case p < 250:
			d.lead()
		}
	}
	d.lossy, d.cancelling = false, nil
	d.each((*host).resume)
	d.each((*host).restart)
	for i := 0; i < 60 && d.verdict == ""; i++ {
		d.mend(shard.GID(1 + i%maxGID))
		d.lead()
		d.round()
	}
	if d.heal(); d.verdict == "" {
		d.judge()
	}
	for gid := range d.ctrler.newest().Groups {
		d.count("abandoned gid used again", d.abandoned[gid])
	}
}

func (d *disasters) count(what string, happened bool) {
	if happened {
		d.seen[what]++
	}
}

// newestCopies returns the live group with the newest complete copy of each shard.
func (d *disasters) newestCopies() (holders [shards]shard.GID) {
	var newest [shards]uint64
	for _, g := range d.groups {
		if g == nil {
			continue
		}
		for _, c := range g.committed().Publish().Inventory().Copies {
			if c.Owned > newest[c.Shard] {
				newest[c.Shard], holders[c.Shard] = c.Owned, g.gid
			}
		}
	}
	return holders
}

func (d *disasters) kill(gid shard.GID) {
	g := d.groups[gid]
	if g == nil {
		return
	}
	d.deaths++
	holders, v := d.newestCopies(), g.committed().Publish()
	for i, k := range d.keys {
		if holders[i%shards] == gid {
			k.excused, d.keys[i] = true, newListKey(i+d.deaths*len(d.keys))
		}
	}
	for _, k := range d.ttl {
		k.excused = k.excused || holders[shard.Of([]byte(k.name), shards)] == gid
	}
	for s := range shard.ID(shards) {
		d.seen["died "+v.Shard(s).Status.String()]++
		d.count("died with a journal", v.Journal(s).End > 0)
	}
	d.count("died during a repair", v.Repair().Paused())
	d.count("two dead", d.dead != [maxGID + 1]*group{})
	d.dead[gid] = g
	d.ctrler.wipeOut(gid)
}

// mend has the operator abandon or recover a dead group.
func (d *disasters) mend(gid shard.GID) {
	old := d.dead[gid]
	if d.dead[gid] = nil; old == nil || d.groups[gid] != nil { // nobody needed it, and it has a new epoch
		return
	}
	if _, member := d.ctrler.newest().Groups[gid]; d.chance(40) {
		if d.abandon(gid) {
			d.count("abandoned", member)
			d.count("abandoned after leave", !member)
			return
		}
	}
	d.recover(old, max(0, len(old.log)-d.n([]int{1, 5, 30, 300}[d.n(4)])))
}

func (d *disasters) abandon(gid shard.GID) bool {
	reply, _ := d.ctrler.do(placement.Abandon{GID: gid})
	d.note("abandon group %d: %v", gid, reply.Refused)
	d.abandoned[gid] = d.abandoned[gid] || reply.Refused == nil
	return reply.Refused == nil
}

// recover continues a group from the first entries of its log.
func (d *disasters) recover(old *group, entries int) {
	d.note("group %d is recovered from %d of %d entries", old.gid, entries, len(old.log))
	g := newGroup(d.world, old.gid, old.epoch, old.config.Base)
	g.log = slices.Clone(old.log[:entries])
	survivor := g.committed().Publish()
	d.count("survivor several configs behind", survivor.Num()+1 < old.committed().Num())
	d.generation++
	g.log = append(g.log, entry{data: machine.EncodeRecovered(d.generation)})
	d.groups[g.gid], d.oracle.newest[g.gid] = g, len(g.log)
	for _, r := range g.replicas {
		r.applyTo(len(g.log))
		r.saved, r.savedAt = r.rows.Clone(), r.applied
	}
	for s := range shard.ID(shards) {
		d.count("survivor serves what another group does", survivor.Shard(s).Status.Serves() && len(d.oracle.serves[s]) > 0)
		if h := g.ahead().m.Publish().Shard(s); h.Status.Serves() {
			d.oracle.changed(g.ahead(), s, migrate.Shard{}, h)
		}
	}
}

// lead is a round of the ctrler's leader. It waits for no answer, so it acts on
// older inventories than the product does.
func (d *disasters) lead() {
	if d.cancelling != nil {
		d.continueCancel()
		return
	}
	c, heard := d.ctrler, d.heard[1:]
	if c.state.NeedsProgress(heard) {
		c.do(placement.Progress{Groups: heard})
	}
	d.abortCancel(heard)
	if c.state.NeedsRepair(heard) {
		d.repair(heard)
	}
	pause := c.state.NeedsRepair(heard) && len(c.state.Missing(heard)) == 0
	for _, g := range d.groups {
		if g == nil {
			continue
		}
		o, err := c.state.OrderFor(&c.rows, d.heard[g.gid])
		if err != nil {
			d.fail("CONFHIST", "%v", err)
		}
		if o.Kind == migrate.Inspect && pause {
			o = migrate.Order{Kind: migrate.Pause, Num: c.newest().Num}
		}
		d.sendOrder(g.gid, g.epoch, o)
	}
}

func (d *disasters) repair(heard []migrate.Inventory) {
	c := d.ctrler
	if _, made := c.do(placement.Repair{Groups: heard}); made {
		done := c.state.LastRepair()
		d.note("repaired: %+v", done)
		d.count("empty shard", len(done.Empty) > 0)
		d.count("stale shard", len(done.Stale) > 0)
	}
}

// sendOrder reaches whoever leads the group when it arrives, also after a recovery.
func (d *disasters) sendOrder(gid shard.GID, epoch uint64, o migrate.Order) {
	d.send(d.n(hosts), func() {
		r := d.groups[gid].lead()
		if r == nil || !r.ready || r.g.epoch != epoch {
			return
		}
		answer := func(_ machine.Result, known bool) {
			if inv := r.m.Publish().Inventory(); known {
				d.send(d.n(hosts), func() { d.heard[gid] = inv }, nil)
			}
		}
		if o.Kind == migrate.Inspect {
			answer(machine.Result{}, true)
			return
		}
		r.entry(func(stamp int64) []byte { return machine.EncodeRepair(stamp, o) }, int(o.Config.Num), answer)
	}, nil)
}
