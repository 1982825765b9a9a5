package txnsim

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// A body may have these in the place of commands. Their argument is a pattern.
const (
	opList kv.Op = 254 + iota
	opDeleteListed
)

func walkCommand(op kv.Op, pattern string) kv.Command {
	return kv.Command{Op: op, Args: [][]byte{[]byte(pattern)}}
}

func isWalk(cmd kv.Command) bool { return cmd.Op == opList || cmd.Op == opDeleteListed }

func (w *world) randomWalk(readOnly bool) kv.Command {
	op := opList
	if !readOnly && w.chance(20) {
		op = opDeleteListed
	}
	return walkCommand(op, pick(w, "*", "[a-e]", "[abc]", "a", "d*", "*e"))
}

// TestWalks has bodies list the keys beside all other clients, moves, elections and recoveries.
func TestWalks(t *testing.T) {
	want := []string{
		"walk committed", "walk confirmed", "pattern held", "pattern held by shard", "pattern moved",
		"plain write locked", "held key expired", "commit in doubt", "holds lost",
	}
	explore(t, allSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newWorldAt(t, seed, reached, version.CheckedWalks)
		w.walks = true
		w.faults = pick(w, 0, 2, 10) // A walk takes many messages, and must often get through.
		w.runWith((*process).client)
	})
}

// TestWalksBesideExpiry has little but walks, and keys that expire while those overlap.
func TestWalksBesideExpiry(t *testing.T) {
	explore(t, fewSeeds(t), []string{"walk committed", "walk confirmed", "held key expired"}, func(seed uint64, reached map[string]int) {
		w := newWorldAt(t, seed, reached, version.CheckedWalks)
		w.runWith(func(p *process) {
			p.plain(command("SET", pick(w, counters...), 7, "PX", 1+w.rng.IntN(60)))
			list := walkCommand(opList, "[a-e]")
			body := []kv.Command{list, pick(w, list, command("INCR n"))}
			p.runBodies(&operation{bodies: [][]kv.Command{body}}, txn.Plan{}, nil)
		})
	})
}

// runWith is run for three clients, which repeat some work.
func (w *world) runWith(work func(*process)) {
	for range 2 * steps {
		if len(w.processes) < 3 {
			w.spawn(func(p *process) {
				for {
					work(p)
				}
			})
		}
		w.step()
	}
	w.settle()
}

// TestWalksTakeTurnsAtVersion8 has only writers that walk, since nothing keeps others away there.
func TestWalksTakeTurnsAtVersion8(t *testing.T) {
	explore(t, fewSeeds(t), []string{"walk committed"}, func(seed uint64, reached map[string]int) {
		w := newWorldAt(t, seed, reached, version.V8)
		w.runWith(func(p *process) {
			name := pick(w, counters...)
			body := []kv.Command{walkCommand(opList, "*"), pick(w, command("SET", name, 1), command("DEL", name))}
			p.runBodies(&operation{bodies: [][]kv.Command{body}}, txn.Plan{}, nil)
		})
	})
}

// TestDeleteByPatternFinishes deletes keys that keep expiring, while others keep adding more.
func TestDeleteByPatternFinishes(t *testing.T) {
	explore(t, fewSeeds(t), []string{"walk committed", "held key expired"}, func(seed uint64, reached map[string]int) {
		w := newTimedWorld(t, seed, reached)
		for writer := range 2 {
			w.spawn(func(p *process) {
				for i := 0; ; i++ {
					p.untilDone([]kv.Command{command("SET", fmt.Sprint("k", writer, "-", i), 1)}, 0)
					p.idle()
				}
			})
		}
		done := false
		w.spawn(func(p *process) {
			lists := slices.Repeat([]kv.Command{walkCommand(opList, "k*")}, 8) // for longer than recovery waits
			body := slices.Concat([]kv.Command{command("INCR n")}, lists, []kv.Command{walkCommand(opDeleteListed, "k*")})
			if attempts := p.untilDone(body, 50); attempts > 3 {
				w.fail("STARVED", "a delete by pattern took %d attempts", attempts)
			}
			done = true
		})
		for !done {
			if w.takeTurn(); w.now > lastExpiry {
				w.fail("STARVED", "a delete by pattern has not finished after %d ms", w.now)
			}
		}
		w.settle()
	})
}

// runWalk returns those of some names that match and exist, and perhaps deletes them.
func runWalk(cmd kv.Command, exists map[string]bool, exec func(kv.Command) kv.Reply) (list kv.Reply) {
	list.Kind = kv.Array
	for _, name := range slices.Sorted(maps.Keys(exists)) {
		if !exists[name] || !glob.Match(cmd.Args[0], []byte(name), false) {
			continue
		}
		list.Items = append(list.Items, kv.BulkReply([]byte(name)))
		if cmd.Op == opDeleteListed {
			list.Items = append(list.Items, exec(command("DEL", name)))
		}
	}
	return list
}

// walk is runWalk on the oracle's keys, with the writes of an operation on top.
func (o *oracle) walk(scratch *kv.Overlay, cmd kv.Command) kv.Reply {
	exists := map[string]bool{}
	for _, w := range slices.Concat(o.keys.Writes(), scratch.Writes()) {
		if w.DB == 0 {
			exists[string(w.Key)] = !w.Delete
		}
	}
	return runWalk(cmd, exists, func(cmd kv.Command) kv.Reply {
		reply, writes := kv.Exec(scratch, cmd, 1)
		scratch.Apply(writes)
		return reply
	})
}

// exec runs a command or a walk of a body. written has the keys that the body may have written so far.
func (p *process) exec(tx *txn.Tx, cmd kv.Command, written map[kv.Key]bool) (reply kv.Reply, err error) {
	run := func(cmd kv.Command) kv.Reply {
		for _, key := range cmd.AllKeys() {
			written[key] = written[key] || cmd.IsWrite()
		}
		reply, err = tx.Exec(cmd)
		return reply
	}
	if !isWalk(cmd) {
		run(cmd)
		return reply, err
	}
	if err := tx.Hold(kv.DBSetOf(0), string(cmd.Args[0])); err != nil {
		return reply, err
	}
	exists := map[string]bool{}
	for _, s := range p.w.rng.Perm(shards) {
		p.walkShard(shard.ID(s), exists)
		_ = tx.Progress() // the attempt keeps its error
	}
	maps.Copy(written, tx.EarlierWrites())
	for _, key := range slices.SortedFunc(maps.Keys(written), func(a, b kv.Key) int { return slices.Compare([]byte(a.Name), []byte(b.Name)) }) {
		if written[key] && key.DB == 0 {
			exists[key.Name] = run(command("EXISTS", key.Name)).Int == 1
		}
	}
	list := runWalk(cmd, exists, run)
	return list, err
}

// walkShard adds the keys of a shard as its leader shows them, once the intents that it has found are gone.
func (p *process) walkShard(s shard.ID, exists map[string]bool) {
	var g *group
	var awaited []*txn.Record
	for {
		p.pause()
		serving := p.w.serving(s)
		if serving == nil {
			continue
		}
		view := serving.leader.Publish()
		if g != serving {
			g = serving
			awaited = view.Transactions().OfShard(s)
		}
		waits := slices.ContainsFunc(view.Transactions().OfShard(s), func(rec *txn.Record) bool {
			return rec.IsIntent() && slices.ContainsFunc(awaited, func(old *txn.Record) bool { return old.ID == rec.ID })
		})
		if !waits {
			view.Walk(&g.leader.rows, s, 0, 0, 1<<20, func(key []byte, _ kv.Value) { exists[string(key)] = true })
			return
		}
	}
}

// NewID implements txn.IDSource.
func (p *process) NewID() (txn.ID, error) {
	id := p.id
	id.Lane.Num += 2
	return id, nil
}

// awaitPatterns waits a while for what is in the way of a hold.
func (p *process) awaitPatterns(g *group, q *txn.Query) {
	for end := p.w.now + 250; q.Kind == txn.AwaitPatterns && p.w.now < end && g.leader.Publish().RefusePatterns(q, g.leader.Publish().Clock()).Verdict == txn.Busy; {
		p.pause()
	}
}

// noteWalks counts the states that a step has reached.
func (g *group) noteWalks(b machine.Batch, reply machine.BatchReply) {
	if b.Step == nil || reply.Code != machine.OK || len(reply.Replies) != 1 {
		return
	}
	reached, ok := g.w.reached, reply.Replies[0].Int == int64(txn.OK)
	switch s := b.Step; {
	case s.Link == txn.PatternHold && ok && s.Wide():
		reached["pattern held"]++
	case s.Link == txn.PatternHold && ok && s.Part > 1 && len(s.Ops) > 0:
		reached["pattern held by shard"]++
	case s.Kind == txn.Commit && ok && g.w.oracle.byID[s.ID].walks():
		reached["walk committed"]++
	}
}

// outcome is what oracle.run has returned.
type outcome struct {
	replies []byte
	writes  []kv.Write
	ok      bool
}

// serializeWalk runs an operation on the oracle when it begins to confirm its holds. Its keys are
// locked by then, so the writes can wait for its Commit.
func (p *process) serializeWalk(queries []txn.Query) {
	if op := p.w.oracle.byID[p.id]; len(queries) > 0 && queries[0].Kind == txn.ConfirmPatterns {
		replies, writes, ok := p.w.oracle.run(op, op.skipped, 1)
		op.serialized = &outcome{replies, writes, ok}
	}
}

// noteConfirmation counts the state that an answer has reached.
func (w *world) noteConfirmation(q *txn.Query, a *txn.Answer) {
	if q.Kind == txn.ConfirmPatterns && a.Code == 0 {
		w.reached[map[txn.Verdict]string{txn.OK: "walk confirmed", txn.Conflict: "holds lost"}[a.Verdict]]++
	}
}

func (op *operation) walks() bool {
	return op != nil && !op.skipped && slices.ContainsFunc(slices.Concat(op.bodies...), isWalk)
}
