package txnsim

import (
	"bytes"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// oracle is the one keyspace that the cluster must look like.
type oracle struct {
	keys     *kv.Overlay
	versions map[kv.Key]int // count writes and expiries
	byID     map[txn.ID]*operation
	open     map[*operation]bool
	events   map[kv.Key][]kv.Event // 0 for a key that a flush has taken
}

func newOracle() oracle {
	return oracle{keys: kv.NewOverlay(nil), versions: map[kv.Key]int{}, byID: map[txn.ID]*operation{}, open: map[*operation]bool{}, events: map[kv.Key][]kv.Event{}}
}

// operation is an attempt or a plain write.
type operation struct {
	bodies [][]kv.Command
	watch  *watch
	observed
	possible           []observed // without a write, at some instant since it began
	committed, refused bool
	spanning           bool     // its replies are not known before its commit
	serialized         *outcome // see serializeWalk
}

// observed is what a client has seen.
type observed struct {
	replies []byte
	skipped bool // the first body, because of its watch
}

// watch has the versions of its key when WATCH was called and when it returned.
type watch struct {
	txn.Watch
	before, after int
}

// run executes an operation on the present state. ok is false if its watch rules skip out.
func (o *oracle) run(op *operation, skip bool, now int64) (replies []byte, writes []kv.Write, ok bool) {
	w, bodies := op.watch, op.bodies
	if skip && (w == nil || o.versions[w.Key] == w.before) || !skip && w != nil && o.versions[w.Key] != w.after {
		return nil, nil, false
	}
	if skip {
		bodies = bodies[1:]
	}
	scratch := kv.NewOverlay(o.keys)
	for _, cmd := range slices.Concat(bodies...) {
		if isWalk(cmd) {
			replies = o.walk(scratch, cmd).Append(replies)
			continue
		}
		reply, writes := kv.Exec(scratch, cmd, now)
		scratch.Apply(writes)
		replies = reply.Append(replies)
	}
	return replies, scratch.Writes(), true
}

func (o *oracle) apply(writes ...kv.Write) {
	o.keys.Apply(writes)
	for _, w := range writes {
		key := kv.Key{DB: w.DB, Name: string(w.Key)}
		o.versions[key]++
		o.events[key] = append(o.events[key], w.Events...)
		if w.Delete && len(w.Events) == 0 {
			o.events[key] = append(o.events[key], 0)
		}
	}
	for op := range o.open {
		o.sample(op)
	}
}

func (o *oracle) sample(op *operation) {
	for _, skip := range []bool{false, true} {
		if replies, writes, ok := o.run(op, skip, 1); ok && len(writes) == 0 {
			op.possible = append(op.possible, observed{replies, skip})
		}
	}
}

func (w *world) invoke(op *operation) {
	w.oracle.open[op] = true
	w.oracle.sample(op)
}

// executed serializes an operation at the entry that commits it.
func (w *world) executed(b machine.Batch, reply machine.BatchReply) {
	defer w.changed()
	if b.Step == nil && b.Commands[0].Op.IsFlush() {
		w.flushed(b, reply)
		return
	}
	op, now := w.oracle.byID[txn.ID{Lane: b.Lane, Seq: b.Seq}], int64(1)
	switch {
	case op == nil || op.committed || reply.Code != machine.OK:
		return
	case b.Step == nil && reply.Replies[0].Code() == kv.Deferred:
		return
	case b.Step == nil:
		op.replies, now = encodeReplies(reply.Replies), reply.Clock
	case b.Step.Kind != txn.Commit || txn.Verdict(reply.Replies[len(reply.Replies)-1].Int) != txn.OK:
		return
	case len(b.Step.Participants) == 0:
		w.reached["one-phase commit"]++
	default:
		w.reached["two-phase commit"]++
	}
	replies, writes, ok := w.oracle.run(op, op.skipped, now)
	if s := op.serialized; s != nil {
		replies, writes, ok = s.replies, s.writes, s.ok
	}
	if op.spanning {
		op.replies = replies
	}
	switch op.committed = true; {
	case op.refused:
		w.fail("OUTCOME", "a refused operation took effect")
	case !ok:
		w.fail("WATCH", "%+v: skipped is %v", op.watch, op.skipped)
	case !bytes.Equal(replies, op.replies):
		w.fail("SERIAL", "answered %.200q, not %.200q", op.replies, replies)
	case op.watch != nil && !op.skipped:
		w.reached["watch held"]++
	}
	w.oracle.apply(writes...)
}

func (w *world) acknowledge(op *operation, done bool) {
	if op.refused = !done; done != op.committed {
		w.fail("OUTCOME", "acknowledged is %v, committed is %v", done, op.committed)
	}
}

func (w *world) checkUnlogged(op *operation) {
	if !slices.ContainsFunc(op.possible, func(o observed) bool { return o.skipped == op.skipped && bytes.Equal(o.replies, op.replies) }) {
		w.fail("SNAPSHOT", "no instant had %.200q, skipped %v", op.replies, op.skipped)
	}
	if w.reached["unlogged read"]++; op.skipped {
		w.reached["watch changed"]++
	}
}

// changed expires the keys whose shard has passed their time, unless a transaction that
// may still commit has locked them.
func (w *world) changed() {
	for _, name := range w.expiring {
		v, _ := w.oracle.keys.Get(0, []byte(name))
		switch g := w.serving(shard.Of([]byte(name), shards)); {
		case g == nil || !kv.Expired(v, g.leader.Clock()):
		case w.lockedByUndecided(g, kv.Key{Name: name}, v):
			w.reached["locked key expired"]++
		default:
			w.oracle.apply(kv.Write{Key: []byte(name), Delete: true, Events: []kv.Event{kv.EventExpired}})
		}
	}
}

func (w *world) lockedByUndecided(g *group, key kv.Key, v kv.Value) bool {
	for rec := range g.leader.Publish().Transactions().Holders(key) {
		if rec.IsHold() && kv.Expired(v, rec.Time) { // it came too late
			continue
		} else if rec.IsHold() {
			w.reached["held key expired"]++
		}
		if op := w.oracle.byID[rec.ID]; op == nil || !op.committed {
			return true
		}
	}
	return false
}

func (w *world) plainRead() {
	cmd := w.randomRead()
	s, one := cmd.Shard(shard.Map{Shards: shards})
	if !one {
		return
	}
	r := w.route(s).leader
	if code, reply := r.Publish().Read(&r.rows, s, cmd); code == machine.OK {
		w.compare("READ", cmd, reply, 1)
	} else if code == machine.Locked {
		w.reached["plain read locked"]++
	}
}

func (w *world) compare(oracle string, cmd kv.Command, got kv.Reply, now int64) {
	if want, _ := kv.Exec(w.oracle.keys, cmd, now); !bytes.Equal(got.Append(nil), want.Append(nil)) {
		w.fail(oracle, "%s %s is %.200q, not %.200q", cmd.Name(), cmd.Args, got.Append(nil), want.Append(nil))
	}
}

// checkCut reads all keys as a backup does, with the intents that have a decision.
func (w *world) checkCut() {
	for _, g := range w.groups {
		g.passBarrier()
	}
	committed := map[txn.ID]bool{}
	for s := range shard.ID(shards) {
		g := w.serving(s)
		if g == nil {
			return
		}
		if w.flushes {
			w.checkCounts(s)
		}
		for _, rec := range g.leader.Publish().Transactions().Decisions() {
			committed[rec.ID] = true
		}
	}
	for _, line := range []string{"GET a", "GET b", "GET c", "GET d", "GET e", "1:GET a", "LRANGE queue 0 -1", "LRANGE done 0 -1", "HGETALL hash"} {
		cmd := command(line)
		s, _ := cmd.Shard(shard.Map{Shards: shards})
		r := w.serving(s).leader
		keys, now := r.Publish().CommittedKeys(&r.rows, s, func(id txn.ID) bool { return committed[id] }), r.Clock()
		if r.Publish().Transactions().Blocks(cmd.AllKeys()[0], true) {
			if _, held := w.oracle.keys.Get(cmd.DB, cmd.Args[0]); held {
				now = 1 // it must outlast its time
			}
		}
		reply, _ := kv.Exec(keys, cmd, now)
		w.compare("CUT", cmd, reply, now)
	}
}
