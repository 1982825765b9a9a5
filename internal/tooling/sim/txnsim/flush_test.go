package txnsim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// TestFlushes flushes shards among transactions and moves. Each world begins with keys of
// cluster version 2, which were never counted.
func TestFlushes(t *testing.T) {
	want := []string{"flush", "flush locked", "flush repeated", "flushed rows stored", "keys counted", "keys not counted", "expired key not counted", "late flush refused"}
	explore(t, fewSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorldAt(t, seed, reached, version.V2)
		w.flushes = true
		w.spawn(func(p *process) {
			p.fill("queue", pick(w, 50, 500))
			for i := range pick(w, 0, 0, 8) { // more than one entry counts or deletes
				p.plain(command("SET", fmt.Sprint("{a}large", i), strings.Repeat("x", 900_000)))
			}
		})
		for len(w.processes) > 0 {
			w.resume(w.processes[0])
		}
		w.version = version.Latest
		for _, g := range w.groups {
			g.commit(machine.EncodeUpgrade(0, w.version))
		}
		for i := range steps {
			if len(w.processes) < 4 {
				w.spawn(pick(w, (*process).flusher, (*process).client, (*process).client))
			}
			if i%200 == 0 {
				w.spawn((*process).spanningBatches)
			}
			if w.step(); w.chance(3) {
				pick(w, w.groups...).commit(machine.EncodeCount(0, shard.ID(w.rng.IntN(shards))))
			}
		}
		w.settle()
		w.checkNothingFlushedLeft()
	})
}

// fill adds keys to the shard of a tag. Only a flush removes them.
func (p *process) fill(tag string, n int) {
	db, first := pick(p.w, "", "", "1:"), p.w.rng.IntN(5000)
	words := []any{db + "MSET"}
	for i := range n {
		words = append(words, fmt.Sprintf("{%s}%d", tag, first+i), i)
	}
	p.plain(command(words...))
	p.plain(command(db+"SET", fmt.Sprintf("{%s}lasting%d", tag, p.w.rng.Uint64()), "v PX 1000000000000"))
}

func (p *process) flusher() {
	for w := p.w; ; p.idle() {
		tag := pick(w, slices.Concat(counters, collections)...)
		if w.chance(60) {
			p.fill(tag, pick(w, 5, 50))
		}
		cmd, s := kv.FlushCommand(uint8(w.rng.IntN(2)), w.chance(50)), shard.Of([]byte(tag), shards)
		for w.chance(90) && !p.flush(cmd, s) {
		}
	}
}

// flush says whether it has flushed a shard. A guarded flush may be given up in doubt, and is then
// repeated on another lane. The first must not take effect after the second.
func (p *process) flush(cmd kv.Command, s shard.ID) bool {
	w, op := p.w, new(operation)
	cmd = kv.GuardedFlush(cmd, w.flushCounts[s])
	p.id.Seq++
	w.oracle.byID[p.id] = op
	b := machine.Batch{Lane: p.id.Lane, Seq: p.id.Seq, Shard: s, Stamp: w.route(s).leader.Clock(), Commands: []kv.Command{cmd}}
	if w.chance(20) {
		p.id.Lane.Origin++
		for !p.flush(cmd, s) {
		}
		op.refused = true
		w.late = append(w.late, func() { w.route(s).execute(b) })
		return true
	}
	reply, answered := p.deliver(b)
	for !answered {
		reply, answered = p.deliver(b)
	}
	if reply.Code == machine.OK && reply.Replies[0].Kind == kv.Array {
		w.flushCounts[s] = uint64(reply.Replies[0].Items[1].Int)
	}
	return reply.Code == machine.OK && flushAnswer(reply) == kv.FlushDone
}

func flushAnswer(reply machine.BatchReply) int64 {
	if p := reply.Replies[0]; p.Kind == kv.Array {
		return p.Items[0].Int
	}
	return reply.Replies[0].Int
}

// flushed serializes a flush at the first entry that executes it.
func (w *world) flushed(b machine.Batch, reply machine.BatchReply) {
	op, cmd := w.oracle.byID[txn.ID{Lane: b.Lane, Seq: b.Seq}], b.Commands[0]
	switch {
	case reply.Code != machine.OK:
		return
	case op.refused && flushAnswer(reply) != kv.FlushOvertaken:
		w.fail("OUTCOME", "a flush in doubt was executed after its repetition")
	case op.refused:
		w.reached["late flush refused"]++
		return
	case flushAnswer(reply) != kv.FlushDone:
		w.reached["flush locked"]++
		return
	case op.committed:
		w.reached["flush repeated"]++
		return
	}
	var deletes []kv.Write
	for _, key := range w.oracle.existing() {
		if shard.Of(key.Key, shards) == b.Shard && (cmd.Op == kv.OpFlushAll || key.DB == cmd.DB) {
			deletes = append(deletes, kv.Write{DB: key.DB, Key: key.Key, Delete: true})
		}
	}
	op.committed = true
	w.reached["flush"]++
	w.oracle.apply(deletes...)
}

func (o *oracle) existing() []kv.Write {
	return slices.DeleteFunc(o.keys.Writes(), func(w kv.Write) bool { return w.Delete })
}

// checkCounts compares the counters of a shard with a walk, and the walk with the oracle.
func (w *world) checkCounts(s shard.ID) {
	r := w.serving(s).leader
	view := r.Publish()
	var want, stored [2]int64
	for _, key := range w.oracle.existing() {
		if shard.Of(key.Key, shards) == s {
			want[key.DB]++
		}
	}
	view.KeysFrom(&r.rows, s, nil, func(db uint8, _ []byte, _ kv.Value) bool { stored[db]++; return true })
	if w.keyRows(r, s) > stored[0]+stored[1] {
		w.reached["flushed rows stored"]++
	}
	for db := range uint8(2) {
		var walked int64
		view.Walk(&r.rows, s, db, 0, 1<<30, func([]byte, kv.Value) { walked++ })
		if walked != want[db] && len(view.Transactions().OfShard(s)) == 0 {
			w.fail("WALK", "shard %d shows %d keys in database %d, not %d", s, walked, db, want[db])
		}
		switch n, ok := view.KeyCount(&r.rows, s, db); {
		case !ok && walked > 0:
			w.reached["keys not counted"]++
		case !ok:
		case n != walked:
			w.fail("COUNT", "shard %d counts %d keys in database %d, and has %d", s, n, db, walked)
		case n < stored[db]:
			w.reached["expired key not counted"]++
		default:
			w.reached["keys counted"]++
		}
	}
}

// rowsOf calls fn for the rows of one kind in a replica's copy of a shard.
func rowsOf(r *replica, kind byte, s shard.ID, fn func(row, value []byte)) {
	prefix := binary.BigEndian.AppendUint64([]byte{kind, 0, byte(s)}, r.Publish().Shard(s).Birth)
	r.rows.Scan(prefix, prefix, func(row, value []byte) bool { fn(row, value); return true })
}

func (w *world) keyRows(r *replica, s shard.ID) (n int64) {
	for _, kind := range []byte("dk") {
		rowsOf(r, kind, s, func(_, _ []byte) { n++ })
	}
	return n
}

// checkNothingFlushedLeft requires, at rest, a row for each key and none more, no hint of a
// flushed key, and exact counters.
func (w *world) checkNothingFlushedLeft() {
	for s := range shard.ID(shards) {
		w.serving(s).commit(machine.EncodeCount(0, s))
	}
	for _, g := range w.groups {
		for g.commit(machine.EncodeTick(g.leader.Clock() + 20_000)).More {
		}
	}
	w.changed()
	keys, lasting := int64(len(w.oracle.existing())), 0
	for _, key := range w.oracle.existing() {
		lasting += strings.Count(string(key.Key), "lasting")
	}
	for s := range shard.ID(shards) {
		r, hinted := w.serving(s).leader, map[string]bool{}
		w.checkCounts(s)
		rows := w.keyRows(r, s)
		first, _ := r.Publish().KeyCount(&r.rows, s, 0)
		if second, _ := r.Publish().KeyCount(&r.rows, s, 1); first+second != rows {
			w.fail("COUNT", "shard %d counts %d keys in %d rows", s, first+second, rows)
		}
		rowsOf(r, 'x', s, func(row, _ []byte) {
			if _, name, ok := strings.Cut(string(row), "lasting"); ok {
				hinted[name] = true
			}
		})
		keys, lasting = keys-rows, lasting-len(hinted)
	}
	if keys != 0 || lasting != 0 {
		w.fail("LEAK", "%d rows and %d hints have no key", -keys, -lasting)
	}
}
