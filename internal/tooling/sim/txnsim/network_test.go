package txnsim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

var errUnavailable = errors.New("unavailable")

func (p *process) Keys() shard.Map { return shard.Map{Shards: shards} }

func (p *process) Version() version.Cluster { return p.w.version }

func (p *process) Group(s shard.ID) shard.GID { return p.w.route(s).gid }

// route is sometimes wrong, as a node's table is.
func (w *world) route(s shard.ID) *group {
	if g := w.serving(s); g != nil && !w.chance(w.faults/8) {
		return g
	}
	return pick(w, w.groups...)
}

func (p *process) Query(queries []txn.Query) ([]txn.Answer, error) {
	w, answers := p.w, make([]txn.Answer, len(queries))
	p.serializeWalk(queries)
	for _, i := range w.rng.Perm(len(queries)) {
		p.pause()
		if p.slow && queries[i].Kind == txn.Load {
			p.idle()
		}
		q := txn.ReadQuery(wire.NewReader(queries[i].Append(nil)))
		g := w.route(q.Route(shard.Map{Shards: shards}))
		if gid := queries[i].Group; gid != 0 {
			g = w.groups[gid-1]
		}
		if a, answered := p.reserve(g, &q); answered {
			answers[i] = a
			continue
		}
		p.awaitLocks(g, &q)
		p.awaitPatterns(g, &q)
		r := g.leader
		if !q.Linearizable && w.chance(w.faults) {
			r = g.follower
		}
		if queries[i].Local {
			w.reached["local load"]++
			r = g.follower
		}
		if q.Ops[len(q.Ops)-1].Key.Name >= "s" { // only likelyKeys has those
			w.reached["read ahead"]++
		}
		if q.Queue {
			w.reached["load awaits a lock"]++
		}
		if q.Kind == txn.Load && len(q.Ops) > 1 && w.chance(w.faults) {
			w.reached["load ends early"]++ // as it does among large values
			q.Ops = q.Ops[:1+w.rng.IntN(len(q.Ops)-1)]
		}
		if q.Kind == txn.Scan {
			w.reached["scan"]++
		}
		if r == g.leader {
			q.Committed = func(id txn.ID) bool {
				if g.committed(id) {
					w.reached[fmt.Sprint("query reads through ", q.Kind)]++
				}
				return g.committed(id)
			}
		}
		q.InPlace = queries[i].InPlace && w.chance(50) // the replica may be on the coordinator's node
		a := r.Publish().Query(&r.rows, &q, r.Clock()+w.rng.Int64N(20))
		w.noteConfirmation(&q, &a)
		if answers[i] = txn.ReadAnswer(wire.NewReader(a.Append(nil))); a.Code != 0 {
			return nil, errUnavailable
		}
	}
	return answers, nil
}

func (p *process) Send(steps []txn.Step) []error {
	errs := make([]error, len(steps))
	for _, i := range p.w.rng.Perm(len(steps)) {
		errs[i] = p.sendStep(&steps[i])
		if g := p.w.serving(steps[i].Shard); g != nil && steps[i].Kind == txn.Apply && !steps[i].Wide() {
			g.checkResolved(&steps[i], errs[i])
		}
	}
	return errs
}

func (p *process) sendStep(s *txn.Step) error {
	w, inDoubt := p.w, false
	for range 1 + w.rng.IntN(4) {
		reply, answered := p.deliver(machine.StepBatch(s, inDoubt))
		if w.chance(w.faults / 4) {
			w.reached[fmt.Sprint("coordinator lost at step ", s.Kind)]++
			w.reached["coordinator lost between parts"] += min(s.Part, 1)
			panic(killed{})
		}
		if !answered {
			inDoubt = true
		} else if final, err := reply.StepOutcome(inDoubt); final {
			s.Answered(reply.Replies, reply.Clock, inDoubt)
			return err
		}
	}
	if inDoubt {
		return txn.ErrInDoubt
	}
	return errUnavailable
}

// deliver sends a batch once. Without an answer it was executed, is lost, or arrives later.
func (p *process) deliver(b machine.Batch) (_ machine.BatchReply, answered bool) {
	w := p.w
	p.pause()
	if g := w.route(b.Shard); b.Step != nil && b.Step.Kind == txn.Apply && w.chance(70) {
		g.held = append(g.held, b)
		for turns := 0; turns < 12 && g.committed(b.Step.ID); turns++ {
			p.pause()
		}
	}
	if w.timed && w.route(b.Shard).jumpsQueue(b) {
		return machine.BatchReply{Code: machine.Locked}, true
	}
	if !w.chance(w.faults) {
		return w.route(b.Shard).execute(b), true
	}
	if w.chance(50) {
		w.late = append(w.late, func() {
			w.reached["late step"]++
			w.route(b.Shard).execute(b)
		})
		return machine.BatchReply{}, false
	}
	g := w.route(b.Shard)
	if w.chance(70) {
		g.execute(b)
	}
	if g.elect(); b.Step != nil {
		w.reached[fmt.Sprint("leader lost at step ", b.Step.Kind)]++
	}
	return machine.BatchReply{}, false
}

// execute logs a batch, mostly behind the Applies that are held.
func (g *group) execute(b machine.Batch) machine.BatchReply {
	var entry [][]byte
	var foreseen []txn.State
	held := g.held
	if g.w.chance(20) {
		held = nil
	} else {
		foreseen, g.held = g.states(held), nil
	}
	for _, b := range append(held, b) {
		entry = append(entry, b.Append(nil))
	}
	if len(held) > 0 && g.w.chance(30) {
		g.checkForeseen(held, foreseen, entry[:len(held)])
	}
	entry = append(g.w.crowd(b), entry...)
	reply := g.commit(machine.EncodeBatches(0, entry)).Replies[len(entry)-1]
	g.w.noteThrottled(b, reply)
	g.noteParts(b, reply)
	g.noteWalks(b, reply)
	g.checkReservedIDs()
	g.w.executed(b, reply)
	return reply
}

// states loads the simulated collections through the intents of some Applies. It leaves out
// those that are locked or elsewhere.
func (g *group) states(applies []machine.Batch) []txn.State {
	committed := func(id txn.ID) bool {
		return slices.ContainsFunc(applies, func(b machine.Batch) bool { return b.Step.ID == id })
	}
	states := make([]txn.State, len(collections))
	for i, name := range collections {
		q := txn.Query{Kind: txn.Load, Ops: []txn.Op{{Key: kv.Key{Name: name}}}, Committed: committed}
		if a := g.leader.Publish().Query(&g.leader.rows, &q, 0); len(a.States) > 0 {
			states[i] = a.States[0]
		}
	}
	return states
}

// checkForeseen logs Applies. A header that was read through them must be the one that they
// store, or each successor would fail its validation.
func (g *group) checkForeseen(applies []machine.Batch, foreseen []txn.State, entry [][]byte) {
	g.commit(machine.EncodeBatches(0, entry))
	for i, stored := range g.states(applies) {
		if foreseen[i].Exists && !bytes.Equal(foreseen[i].Value.Append(nil), stored.Value.Append(nil)) {
			g.w.fail("FORESEEN", "%s is %+v, not %+v", collections[i], stored.Value, foreseen[i].Value)
		}
	}
}
