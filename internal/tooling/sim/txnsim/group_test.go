package txnsim

import (
	"bytes"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/migrate"
)

// group is a committed log with a replica that has applied all of it, and one that lags.
type group struct {
	w                *world
	gid              shard.GID
	log              [][]byte
	leader, follower *replica
	held             []machine.Batch // Applies that wait at the leader for its next entry

	reserved txn.Reservations
	leases   []txn.Owner // that have been granted and may not be over
	idle     map[txn.ID]idleRecords
}

type replica struct {
	*machine.Machine
	rows    sim.Rows
	applied int
}

func newGroup(w *world, gid shard.GID) *group {
	g := &group{w: w, gid: gid, leader: new(replica), follower: new(replica)}
	g.restart(g.leader)
	g.restart(g.follower)
	g.commit(machine.EncodeUpgrade(1e9+w.rng.Int64N(100), w.version))
	return g
}

func (g *group) restart(r *replica) {
	var err error
	if r.Machine, err = machine.Load(machine.Config{GID: g.gid, Epoch: 1, Base: g.w.configs[0]}, &r.rows); err != nil {
		g.w.fail("LOAD", "%v", err)
	}
	r.KeepHistory(g.w.rng.Uint64() | 1)
	g.w.reached["record reloaded"] += len(r.Publish().Transactions().All())
}

func (g *group) commit(entry []byte) machine.Result {
	g.log = append(g.log, entry)
	g.leader.applied++
	return g.leader.Step(&g.leader.rows, entry)
}

// committed says whether the leader knows that a transaction has committed.
func (g *group) committed(id txn.ID) bool {
	return slices.ContainsFunc(g.held, func(b machine.Batch) bool { return b.Step.ID == id })
}

// follow lets the follower apply all but the last entries.
func (g *group) follow(lag int) {
	for r := g.follower; r.applied < len(g.log)-lag; r.applied++ {
		r.Step(&r.rows, g.log[r.applied])
	}
}

// elect makes the follower lead, and restarts the former leader from its rows.
func (g *group) elect() {
	g.follow(0)
	same := func(a, b sim.Row) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
	if !slices.EqualFunc(g.leader.rows.All(), g.follower.rows.All(), same) {
		g.w.fail("REPLICA", "the replicas of group %d differ", g.gid)
	}
	g.leader, g.follower, g.held = g.follower, g.leader, nil
	g.restart(g.follower)
	g.reserved = txn.Reservations{}
}

// passTime moves the log clock. Other entries have no stamp, so the oracle sees each
// expiry as an event of its own.
func (g *group) passTime() {
	w := g.w
	now := g.leader.Clock() + w.rng.Int64N(40)
	if w.jumps < 2 && w.chance(2) {
		w.jumps, now = w.jumps+1, now+shard.LaneTTL+1
	}
	entry := pick(w, machine.EncodeTick(now), machine.EncodeBatches(now, nil))
	for ticks := 1; g.commit(entry).More && !w.flushes; ticks++ {
		if ticks == 20 { // enough for the rows of all collections that were dropped
			w.fail("SPIN", "each Tick of group %d asks for another", g.gid)
		}
	}
	w.changed()
}

// drive takes one step of a move, and says whether one is owed.
func (g *group) drive() bool {
	w, tasks := g.w, g.leader.Pending()
	if len(tasks) == 0 {
		return true
	}
	switch task := pick(w, tasks...); {
	case task.Kind == migrate.Pull:
		g.pull(task)
	case task.Kind == migrate.Drop:
		lost := migrate.Lost{Num: task.Num, Epoch: task.Epoch, Shards: []shard.ID{task.Shard}}
		w.groups[task.Peer-1].commit(machine.EncodeDrop(0, lost))
		g.commit(machine.EncodeServed(0, lost))
	case int(task.Num) < len(w.configs):
		g.commit(machine.EncodeConfigs(0, w.configs[task.Num]))
	default:
		return false
	}
	return true
}

func (g *group) pull(task migrate.Task) {
	w, donor := g.w, g.w.groups[task.Peer-1]
	from, at, size := donor.leader, []migrate.Place{{Shard: task.Shard, Cursor: task.Cursor}}, pick(w, 100, 500, 1<<20)
	if entry := from.Publish().Prepare(&from.rows, at, size, migrate.Journal{ID: w.rng.Uint64() | 1, Limit: machine.JournalBytes}); entry != nil {
		if donor.commit(entry(0)); w.chance(30) {
			return
		}
	}
	if chunks, err := from.Publish().Chunks(&from.rows, at, size); err == nil {
		g.commit(machine.EncodeChunks(0, machine.AppendChunks(nil, chunks)))
		w.reached["record moved"] += len(g.leader.Publish().Transactions().OfShard(task.Shard))
		for _, rec := range g.leader.Publish().Transactions().OfShard(task.Shard) {
			w.reached["part moved"] += min(rec.Part, 1)
			if rec.Link == txn.PatternHold {
				w.reached["pattern moved"]++
			}
		}
		w.changed()
	}
}

// serving returns the group that serves a shard, or nil.
func (w *world) serving(s shard.ID) *group {
	for _, g := range w.groups {
		if g.leader.Publish().Accepts(s) == machine.OK {
			return g
		}
	}
	return nil
}
