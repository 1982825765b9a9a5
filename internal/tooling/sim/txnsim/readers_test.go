package txnsim

import (
	"errors"
	"slices"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

// TestReadersBesideMoves moves shards between a reader's Loads and its validation. The reader must
// notice the writes that another group has made meanwhile, and must not fail for other shards.
func TestReadersBesideMoves(t *testing.T) {
	want := []string{"shard came back", "read beside a move", "read of a leaving shard"}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		w.faults = 0
		w.spawn(func(p *process) {
			for range 20 {
				p.readBesideMoves()
			}
		})
		w.finishProcesses()
		w.settle()
	})
}

func (p *process) readBesideMoves() {
	w := p.w
	cmd := command("MGET", pick(w, counters...), pick(w, counters...), pick(w, counters...))
	own := txn.ShardsOf(p.Keys(), cmd.AllKeys())
	a := p.begin(txn.Plan{ReadOnly: true}, nil)
	a.Run(nil, func(tx *txn.Tx) (_ kv.Reply, err error) {
		for _, key := range cmd.Args { // One Load would need no validation.
			_, err = tx.Exec(command("GET", string(key)))
		}
		return kv.Reply{}, err
	})
	if len(a.Used()) == 1 {
		return
	}
	key := pick(w, counters...)
	s := p.Keys().Of([]byte(key))
	home := w.serving(s)
	away := w.groups[int(home.gid)%groups]
	w.assign(s, away)
	disturbed := slices.Contains(own, s)
	if w.chance(25) {
		home.drive()
		disturbed = false
		w.reached["read of a leaving shard"]++
	} else {
		w.finishMoves()
		p.plain(command("INCR", key))
		w.assign(s, home)
		w.finishMoves()
	}
	err := a.Validate()
	switch written := disturbed && slices.Contains(a.Used(), kv.Key{Name: key}); {
	case written && err == nil:
		w.fail("SNAPSHOT", "a read has missed a write to %s in group %d", key, away.gid)
	case written:
		w.reached["shard came back"]++
	case !disturbed && err != nil:
		w.fail("CONFLICT", "%s fails beside the move of shard %d: %v", cmd.Args, s, err)
	case !disturbed:
		w.reached["read beside a move"]++
	}
	w.finishMoves()
}

// TestReservationsEndBesideMoves moves a shard whose key is reserved. The old group must not keep the
// reservations until their lease ends, since it still serves the other keys.
func TestReservationsEndBesideMoves(t *testing.T) {
	explore(t, allSeeds(t), []string{"reserved key moved"}, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		w.faults = 0
		w.spawn(func(p *process) {
			keys := command("MGET a b c d e").AllKeys()
			a := p.begin(txn.Plan{ReadOnly: w.chance(50), Lease: txn.MaxLease}, keys)
			s := p.Keys().Of([]byte(pick(w, counters...)))
			w.assign(s, w.groups[int(w.serving(s).gid)%groups])
			w.finishMoves()
			reached["reserved key moved"]++
			_ = p.end(a)
		})
		w.finishProcesses()
		w.checkNoReservations()
	})
}

func (w *world) checkNoReservations() {
	for _, g := range w.groups {
		if g.reserved.Len() > 0 {
			w.fail("STUCK", "group %d keeps reservations", g.gid)
		}
	}
}

// TestReadersShareReservations has attempts reserve the same keys, as they do after a conflict. Readers
// must not wait for each other, and a reservation must keep writers away all the same.
func TestReadersShareReservations(t *testing.T) {
	want := []string{"readers shared", "reader locked", "writer among readers"}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorld(t, seed, reached)
		w.faults = 0
		w.timed = true
		r := &readers{withWriters: seed%2 == 1}
		for range 6 {
			w.spawn(r.read)
		}
		if r.withWriters {
			w.spawn(r.write)
			w.spawn(r.write)
		}
		for len(w.processes) > 0 {
			w.now++ // No lease ends, so each attempt has its keys until it releases them.
			for _, p := range slices.Clone(w.processes) {
				w.resume(p)
			}
		}
		w.checkNoReservations()
		w.settle()
	})
}

// readers is what the clients of TestReadersShareReservations share.
type readers struct {
	withWriters bool
	holding     int // readers that have all their keys
}

func (r *readers) read(p *process) {
	w := p.w
	body := []kv.Command{command("MGET a b c d e")}
	for range 4 {
		plan := txn.Plan{ReadOnly: true, Lease: txn.MaxLease, Conflicts: pick(w, 1, 9)}
		if !r.withWriters && w.chance(30) {
			plan.Began = 1 + w.now
			plan.Refusals = 9
		}
		op := &operation{bodies: [][]kv.Command{body}}
		a := p.begin(plan, body[0].AllKeys())
		w.oracle.byID[p.id] = op
		r.holding++
		w.reached["readers shared"] += min(r.holding-1, 1)
		p.idle()
		a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) {
			reply, err := tx.Exec(body[0])
			op.replies = reply.Append(nil)
			return reply, err
		})
		r.holding--
		if !r.withWriters && p.wasPreempted() {
			w.fail("WAIT", "a reader has taken another's keys")
		}
		if a.Logged() {
			w.reached["reader locked"]++
		}
		switch err := p.end(a); {
		case errors.Is(err, txn.ErrConflict):
			w.fail("CONFLICT", "a key has changed under a reader's reservation")
		case err != nil:
			w.fail("WAIT", "a reader gets %v", err)
		}
		p.idle()
	}
}

func (p *process) wasPreempted() bool {
	renewal := txn.Query{Kind: txn.Renew, Owner: txn.Owner{Origin: p.id.Lane.Origin, Num: p.id.Seq}}
	return slices.ContainsFunc(p.w.groups, func(g *group) bool { return g.reserved.Renew(&renewal, p.w.now) == txn.Busy })
}

// write changes one key at a time, so its refused attempts leave no locks.
func (r *readers) write(p *process) {
	w := p.w
	for range 6 {
		body := []kv.Command{command("INCR", pick(w, counters...))}
		plan := txn.Plan{Lease: pick(w, 0, txn.MaxLease)}
		_, _, err := p.runOnce(plan, body[0].AllKeys(), body, 1)
		switch {
		case plan.Lease == 0:
		case errors.Is(err, txn.ErrConflict):
			w.fail("CONFLICT", "a key has changed under a writer's reservation")
		case err != nil:
			w.fail("WAIT", "a writer gets %v", err)
		default:
			w.reached["writer among readers"]++
		}
		p.idle()
	}
}
