package txnsim

import (
	"bytes"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wave"
)

// TestSpanningReads reads several groups by marks, among transactions, expiry, flushes, eviction, moves
// and elections. Each world has few kinds of writers, since otherwise some write would refuse most reads.
func TestSpanningReads(t *testing.T) {
	want := []string{"read by marks", "read beside a write", "part expired", "part locked", "part wrong-group", "flush", "evicted"}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := &cacheWorld{world: newWorldAt(t, seed, reached, version.Latest), edits: []settings.Caches{{}}}
		w.flushes = true
		w.faults = pick(w.world, 0, 2, 10)
		writers := []func(*process){(*process).client, (*process).slowClient, (*process).setter, (*process).flusher, (*process).spanningBatches}
		writer := writers[seed%uint64(len(writers))]
		marks := map[shard.GID]wave.Mark{} // of the one node that all readers use
		for range 3 {
			w.spawn(func(p *process) { p.readByMarks(marks) })
		}
		w.spawn((*process).setter)
		evicts := w.chance(30)
		if evicts {
			w.edit()
		}
		for range steps {
			if len(w.processes) < 5 {
				w.spawn(writer)
			}
			w.step()
			if g := pick(w.world, w.groups...); evicts && w.chance(10) {
				g.commit(machine.EncodeCaches(0, w.newest()))
				w.evict(g)
			}
		}
		w.settle()
	})
}

// setter now and then gives one key a value that it has not had.
func (p *process) setter() {
	for w := p.w; ; p.idle() {
		words := []any{"SET", pick(w, counters...), w.rng.IntN(1 << 30)}
		if w.chance(50) {
			words = append(words, "PX", 1+w.rng.IntN(40))
		}
		p.plain(command(words...))
	}
}

func (p *process) readByMarks(marks map[shard.GID]wave.Mark) {
	for w := p.w; ; p.pause() {
		cmds := []kv.Command{command("MGET", pick(w, counters...), pick(w, counters...))}
		if w.chance(40) {
			cmds = []kv.Command{w.randomRead(), w.randomRead()}
		}
		group := p.Group
		if w.chance(30) { // The node's table is ahead of the moves.
			group = func(s shard.ID) shard.GID { return w.configs[len(w.configs)-1].Owners[s] }
		}
		read, ok := wave.Divide(cmds, p.Keys(), group)
		if !ok {
			continue
		}
		op := &operation{bodies: [][]kv.Command{cmds}}
		w.invoke(op)
		if ofParts := p.readRound(&read, marks); ofParts != nil {
			replies := make([]kv.Reply, len(cmds))
			read.Merge(replies, ofParts)
			op.replies = encodeReplies(replies)
			w.checkUnlogged(op)
			w.reached["read by marks"]++
			w.reached["read beside a write"] += min(len(op.possible)-1, 1)
		}
		delete(w.oracle.open, op)
	}
}

// readRound returns nil if a part is refused. Like the router, it lets a part follow its first shard.
func (p *process) readRound(read *wave.SpanningRead, marks map[shard.GID]wave.Mark) []kv.Reply {
	w := p.w
	read.TakeMarks(func(gid shard.GID) wave.Mark { return marks[gid] })
	replies := make([]kv.Reply, len(read.Parts))
	// The protocol promises the values of this very instant. That shows more faults than any instant would.
	var promised [][]byte
	for _, part := range read.Parts {
		reply, _ := kv.Exec(w.oracle.keys, part.Command, 1)
		promised = append(promised, reply.Append(nil))
	}
	codes := make([]machine.Code, len(read.Parts))
	for _, i := range w.rng.Perm(len(read.Parts)) {
		for range pick(w, 0, 1, 1, 5, 20) {
			p.pause()
		}
		part := read.Parts[i]
		g := w.route(part.Shard)
		view := g.leader.Publish()
		codes[i], replies[i] = view.ReadSince(&g.leader.rows, part.Shard, part.Command, read.Marks[i], nil)
		if got := replies[i].Append(nil); codes[i] == machine.OK && !bytes.Equal(got, promised[i]) {
			w.fail("SNAPSHOT", "%s is %.200q, and was %.200q", part.Command.Args, got, promised[i])
		}
		w.reached["part "+codes[i].String()]++
		marks[g.gid] = view.Mark()
		if w.chance(w.faults) { // A deposed leader has answered another read.
			marks[g.gid] = g.follower.Publish().Mark()
		}
	}
	if slices.Max(codes) != machine.OK {
		return nil
	}
	return replies
}

// The oracle has no fields that expire, so this follows one through its expiry and its deletion.
func TestSpanningReadsSeeFieldsExpire(t *testing.T) {
	w := newWorldAt(t, 1, map[string]int{}, version.Latest)
	w.faults = 0
	w.spawn(func(p *process) {
		p.plain(command("HSET hash brief 1 lasting 2"))
		p.plain(command("HPEXPIRE hash 10 FIELDS 1 brief"))
	})
	w.finishProcesses()
	s := shard.Of([]byte("hash"), shards)
	g := w.serving(s)
	mark := g.leader.Publish().Mark()
	now := g.leader.Clock()
	for i, entry := range [][]byte{machine.EncodeBatches(now+5, nil), machine.EncodeBatches(now+20, nil), machine.EncodeTick(now + 5000)} {
		g.commit(entry)
		code, reply := g.leader.Publish().ReadSince(&g.leader.rows, s, command("HLEN hash"), mark, nil)
		if (code == machine.OK) != (i == 0) {
			w.fail("SNAPSHOT", "after entry %d the read gets %v and %d", i, code, reply.Int)
		}
	}
}
