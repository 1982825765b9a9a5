package txnsim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

var (
	counters    = []string{"a", "b", "c", "d", "e"}
	lists       = []string{"queue", "done"}
	collections = []string{"queue", "done", "hash"}
	padding     = strings.Repeat(".", 40) // so that collections outgrow what a Load includes
)

// command parses words, which may begin with "1:" for database 1.
func command(words ...any) kv.Command {
	line, other := strings.CutPrefix(fmt.Sprintln(words...), "1:")
	cmd, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		panic(err)
	}
	if other {
		cmd.DB = 1
	}
	return cmd
}

func (w *world) randomRead() kv.Command {
	a, b, n := pick(w, counters...), pick(w, counters...), w.rng.IntN(30)
	return command(pick(w, [][]any{
		{"GET", a}, {"GET", a}, {"MGET", a, b}, {"MGET a b c d e"}, {"EXISTS", a, b}, {"1:GET a"},
		{"LRANGE", pick(w, lists...), n, n + 20}, {"HMGET hash", n, n + 1, n + 2},
	}...)...)
}

func (w *world) randomWrite() kv.Command {
	a, b, n := pick(w, counters...), pick(w, counters...), w.rng.IntN(30)
	from, to := pick(w, lists...), pick(w, lists...)
	if w.chance(12) {
		words := pick(w, []any{"RPUSH", to}, []any{"HSET hash"})
		for i := range 20 {
			words = append(words, n+i, fmt.Sprint(n, padding))
		}
		return command(words...)
	}
	return command(pick(w, [][]any{
		{"INCR", a}, {"INCR", a}, {"DECR", a}, {"SET", a, n % 2}, {"MSET", a, n, b, n}, {"DEL", a, b}, {"PERSIST", a}, {"1:INCR a"},
		{"LMOVE", from, to, "RIGHT LEFT"}, {"RPOP", from, n}, {"RENAME", from, to}, {"HDEL hash", n},
		{"COPY", from, lists[1-slices.Index(lists, from)], "REPLACE"},
	}...)...)
}

func (p *process) client() {
	for {
		switch n := p.w.rng.IntN(10); {
		case n < 4:
			p.plainWrite()
		case n < 6:
			p.transact(p.watch(kv.Key{Name: pick(p.w, counters...)}))
		case n == 6 && p.w.chance(50):
			p.writeAndFollow()
		default:
			p.transact(nil)
		}
	}
}

// writeAndFollow writes two large collections and reads them at once, so that a Scan meets an intent.
func (p *process) writeAndFollow() {
	large := strings.Repeat(padding, 30)
	_ = p.together([]kv.Command{command("HSET hash 0", large), command("RPUSH queue", large), command("RPUSH done", large)}, false)
	_ = p.together([]kv.Command{command("HDEL hash 0"), command("RPOP queue"), command("RPOP done")}, false)
}

// slowClient writes two keys at once, or reads them so slowly that a whole transaction fits
// between its Loads. Among busier clients some other write would fail the read anyway.
func (p *process) slowClient() {
	for w := p.w; ; {
		cmd, n := command("MGET a b c"), w.rng.IntN(1000)
		if p.slow = w.chance(50); !p.slow {
			cmd = command("MSET a", n, "b", n, "c", n)
		}
		_ = p.together([]kv.Command{cmd}, false)
		p.idle()
	}
}

func (p *process) idle() {
	for range p.w.rng.IntN(20) {
		p.pause()
	}
}

func (p *process) begin(plan txn.Plan, keys []kv.Key) *txn.Attempt {
	p.id.Seq++
	plan.PartWeight = pick(p.w, 0, 0, 300, 3000)
	plan.Now = func() int64 { return p.w.now }
	plan.IDs = p
	if plan.WantsHolds() {
		plan.HoldID = p.id
		plan.HoldID.Lane.Num++
	}
	return txn.Begin(p, txn.Owner{Origin: p.id.Lane.Origin, Num: p.id.Seq}, plan, keys)
}

// end commits an attempt. Its cleanup runs beside the client's next one.
func (p *process) end(a *txn.Attempt) (err error) {
	if a.Logged() {
		err = a.Commit(p.id)
	} else {
		err = a.Validate()
	}
	for _, task := range a.Finish() {
		p.w.spawn(func(p *process) { _ = task(p) })
	}
	return err
}

func (p *process) watch(key kv.Key) *watch {
	w := &watch{before: p.w.oracle.versions[key]}
	a := p.begin(txn.Plan{}, nil)
	a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) {
		w.Watch = tx.Watch(key)
		return kv.Reply{}, nil
	})
	if p.end(a) != nil {
		return nil
	}
	w.after = p.w.oracle.versions[key]
	return w
}

// transact runs a batch of one or two bodies, of which the first may have a watch.
func (p *process) transact(watched *watch) {
	w, op := p.w, &operation{watch: watched, bodies: make([][]kv.Command, pick(p.w, 1, 1, 2))}
	plan := txn.Plan{ReadOnly: w.chance(30), Conflicts: pick(w, 0, 0, 0, 9), Faults: pick(w, 0, 0, 1), Loads: pick(w, 0, 1000)}
	if w.chance(40) {
		plan.Lease, plan.Spent, plan.Began = 500, 1000, 1+w.now
	}
	plan.Idle = []kv.Key{{Name: "a"}}
	var declared []kv.Key
	declares := pick(w, 70, 70, 0)
	for i := range op.bodies {
		for range 1 + w.rng.IntN(3) {
			if w.walks && w.chance(40) {
				op.bodies[i] = append(op.bodies[i], w.randomWalk(plan.ReadOnly))
			}
			cmd := w.randomRead()
			if !plan.ReadOnly && w.chance(60) {
				cmd = w.randomWrite()
			}
			if op.bodies[i] = append(op.bodies[i], cmd); w.chance(declares) {
				declared = append(declared, cmd.AllKeys()...)
			}
		}
	}
	p.runBodies(op, plan, declared)
}

// runBodies makes one attempt of an operation.
func (p *process) runBodies(op *operation, plan txn.Plan, declared []kv.Key) {
	w, watched := p.w, op.watch
	w.invoke(op)
	defer delete(w.oracle.open, op)
	a := p.begin(plan, declared)
	w.oracle.byID[p.id] = op
	for i, body := range op.bodies {
		var watches []txn.Watch
		if i == 0 && watched != nil {
			watches = append(watches, watched.Watch)
		}
		result := a.Run(watches, func(tx *txn.Tx) (_ kv.Reply, err error) {
			if plan.Loads > 0 && len(declared)%2 == 1 {
				tx.Expect(likelyKeys())
			}
			written := map[kv.Key]bool{}
			for _, cmd := range body {
				var reply kv.Reply
				reply, err = p.exec(tx, cmd, written)
				op.replies = reply.Append(op.replies)
			}
			return kv.Reply{}, err
		})
		op.skipped = op.skipped || result.Reply.Kind == kv.NilArray
	}
	switch logged, err := a.Logged(), p.end(a); {
	case errors.Is(err, txn.ErrInDoubt):
		w.reached["commit in doubt"]++
		p.fence(op, err)
	case err == nil && !logged:
		w.checkUnlogged(op)
	default:
		w.acknowledge(op, err == nil)
	}
}

// likelyKeys returns a list that makes an attempt read keys ahead, also some that it never uses.
func likelyKeys() (list kv.Reply) {
	for _, name := range slices.Concat(counters, collections, strings.Fields("s t u v w x y z")) {
		list.Items = append(list.Items, kv.BulkReply([]byte(name)))
	}
	return list
}

// fence sometimes fences a commit in doubt, which must not take effect afterwards.
func (p *process) fence(op *operation, err error) {
	if doubt, _ := errors.AsType[*txn.Doubt](err); p.w.chance(70) && doubt.Fence(p) == nil {
		p.w.reached["commit fenced"]++
		op.refused = !op.committed
	}
}

func (p *process) plainWrite() {
	w, cmd := p.w, p.w.randomWrite()
	if w.chance(40) {
		cmd = command("SET", pick(w, counters...), 7, "PX", 1+w.rng.IntN(pick(w, 30, 30, 150)))
	}
	if _, one := cmd.Shard(shard.Map{Shards: shards}); one {
		p.plain(cmd)
	}
}

// plain sends a write to its shard until it has an answer, and says whether it was deferred.
func (p *process) plain(cmd kv.Command) (deferred bool) {
	w := p.w
	s, _ := cmd.Shard(shard.Map{Shards: shards})
	p.id.Seq++
	op := &operation{bodies: [][]kv.Command{{cmd}}}
	w.oracle.byID[p.id] = op
	b := machine.Batch{Lane: p.id.Lane, Seq: p.id.Seq, Shard: s, Stamp: w.route(s).leader.Clock(), Commands: op.bodies[0]}
	reply, answered := p.deliver(b)
	for !answered {
		reply, answered = p.deliver(b)
	}
	if reply.Code == machine.Locked {
		w.reached["plain write locked"]++
		w.acknowledge(op, false)
	} else if reply.Code == machine.OK {
		if deferred = reply.Replies[0].Code() == kv.Deferred; deferred {
			w.reached["plain write deferred"]++
			w.acknowledge(op, false)
		}
	}
	return deferred
}
