package sim

import (
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// upgradeAfter times its gid is how many entries a group applies at version 1.
const upgradeAfter = 10

// drive lets the leader of a group, or one that believes to be it, do one of
// the things that the group owes.
func (w *world) drive(g *group) {
	if g == nil {
		return
	}
	r := g.replicas[w.n(hosts)]
	if l := g.lead(); l != nil && (!w.lossy || w.chance(85)) {
		r = l
	}
	if !r.up() || r.leads == 0 || !r.ready {
		return
	}
	// Groups reach the latest cluster version at different points, also during moves.
	if r.m.Publish().Version() < version.Latest && r.applied > upgradeAfter*int(g.gid) {
		r.entry(func(stamp int64) []byte { return machine.EncodeUpgrade(stamp, version.Latest) }, 0, nil)
	}
	if w.chance(25) {
		r.g.exchange()
		r.tick()
		return
	}
	tasks := r.m.Pending()
	if len(tasks) == 0 {
		return
	}
	switch task := tasks[w.n(len(tasks))]; task.Kind {
	case migrate.NextConfig:
		r.nextConfig(task)
	case migrate.Pull:
		r.pull(task, r.with(task, tasks))
	case migrate.Drop:
		r.drop(task, r.with(task, tasks))
	}
}

// with returns a task and some of those that can be done with it.
func (r *replica) with(task migrate.Task, tasks []migrate.Task) []migrate.Task {
	list := []migrate.Task{task}
	for _, t := range tasks {
		alike := t.Kind == task.Kind && t.Peer == task.Peer && t.Epoch == task.Epoch && t.Num == task.Num
		if alike && t.Shard != task.Shard && r.g.w.chance(50) {
			list = append(list, t)
		}
	}
	return list
}

// tick is proposed when something is due by the clock that it would stamp.
func (r *replica) tick() {
	at, ok := r.m.NextExpiry()
	if ok && max(r.clock.stamp(r.leads), r.m.Clock()) >= at {
		r.entry(machine.EncodeTick, 0, nil)
	}
}

// nextConfig asks the ctrler for what comes next, sometimes several at once.
func (r *replica) nextConfig(task migrate.Task) {
	w := r.g.w
	have := w.ctrler.newest().Num
	if have < task.Num {
		return
	}
	last := min(have, task.Num+uint64(w.n(3)))
	var configs []shard.Config
	for num := task.Num; num <= last; num++ {
		configs = append(configs, w.ctrler.query(num))
	}
	w.send(r.host.id, func() {
		if r.leads != 0 {
			r.entry(func(stamp int64) []byte { return machine.EncodeConfigs(stamp, configs...) }, len(configs), nil)
		}
	}, nil)
}

// pull asks any replica of the donor for pieces of some shards; its leader prepares
// them first. What it sends may be proposed much later, by the leader of that time.
func (r *replica) pull(task migrate.Task, list []migrate.Task) {
	w := r.g.w
	donor := w.groups[task.Peer]
	if donor == nil {
		return
	}
	from := donor.replicas[w.n(hosts)]
	if l := donor.lead(); l != nil && w.chance(60) {
		from = l
	}
	var places []migrate.Place
	for _, t := range list {
		places = append(places, migrate.Place{Shard: t.Shard, Cursor: t.Cursor})
	}
	size := []int{1, 60, 120, 300, 1 << 20, 1 << 20}[w.n(6)]
	w.send(from.host.id, func() {
		if from.host.down || w.groups[task.Peer] != donor || donor.epoch != task.Epoch {
			return
		}
		prepare := from.m.Publish().Prepare(from.rows, places, size, w.newJournal())
		if prepare == nil || from.leads == 0 || !from.ready {
			from.handOut(r, places, size)
			return
		}
		from.entry(prepare, 0, func(_ machine.Result, known bool) {
			if known {
				from.handOut(r, places, size)
			}
		})
	}, nil)
}

// handOut sends the pieces that a replica of the donor may hand out.
func (r *replica) handOut(to *replica, places []migrate.Place, size int) {
	w := r.g.w
	chunks, err := r.m.Publish().Chunks(r.rows, places, size)
	if err != nil {
		w.reached[pullRefused]++
		return
	}
	if len(chunks) > 1 {
		w.reached[shardsTogether]++
	}
	w.judgeChunks(r, chunks)
	raw := machine.AppendChunks(nil, chunks)
	w.send(to.host.id, func() { w.groups[to.g.gid].take(to, raw) }, nil)
}

func (g *group) take(r *replica, raw []byte) {
	if g == nil {
		return
	}
	if r.leads == 0 || g != r.g {
		if r = g.lead(); r == nil || !r.ready {
			return
		}
	}
	r.entry(func(stamp int64) []byte { return machine.EncodeChunks(stamp, raw) }, 0, nil)
}

// drop has the donor commit the Drop, then notes that the shards are done.
func (r *replica) drop(task migrate.Task, list []migrate.Task) {
	w, lost := r.g.w, migrate.Lost{Num: task.Num, Epoch: task.Epoch}
	for _, t := range list {
		lost.Shards = append(lost.Shards, t.Shard)
	}
	served := func(res machine.Result, known bool) {
		if !known || !res.Outcome.OK() {
			return
		}
		w.send(r.host.id, func() {
			if r.leads != 0 && w.groups[r.g.gid] == r.g {
				r.entry(func(stamp int64) []byte { return machine.EncodeServed(stamp, lost) }, 0, nil)
			}
		}, nil)
	}
	donor := w.groups[task.Peer]
	if donor == nil {
		return
	}
	to := donor.replicas[w.n(hosts)]
	if l := donor.lead(); l != nil {
		to = l
	}
	w.send(to.host.id, func() {
		if to.host.down || to.leads == 0 || !to.ready || w.groups[task.Peer] != donor {
			return
		}
		to.entry(func(stamp int64) []byte { return machine.EncodeDrop(stamp, lost) }, 0, served)
	}, nil)
}

// pulls says what a replica has still to pull, for the ctrler.
func (r *replica) pulls() (from []shard.GID) {
	if v := r.m.Publish(); v.Repair().Paused() {
		return v.Inventory().Pulling
	}
	for _, task := range r.m.Pending() {
		if task.Kind == migrate.Pull || r.g.w.flaw == owedDropForbids && task.Kind == migrate.Drop {
			from = append(from, task.Peer)
		}
	}
	return from
}
