package txnsim

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// Times of a timed world, in ms. They are those of a node.
const (
	turn          = 10
	clientTimeout = 5000
	maxBehind     = 60_000
	recoverAfter  = 3000
)

const (
	expiringKeys = 100
	expiryGap    = 600
	// lastExpiry is the deadline of a long transaction's commit, which is easy once nothing expires.
	lastExpiry = expiringKeys * expiryGap
	// A long transaction may lose an optimistic attempt, one without holds, one to an older
	// transaction, and some to the pauses of the network.
	maxLongAttempts = 7
)

// TestLongTransactionsFinish runs transactions that outlast the longest lease, on keys that others
// keep writing and that keep expiring. They must commit, and nobody behind them may time out.
func TestLongTransactionsFinish(t *testing.T) {
	want := []string{"lease renewed", "hold", "waited beyond a timeout", "locked key expired", "preempted"}
	explore(t, fewSeeds(t), want, func(seed uint64, reached map[string]int) {
		w := newTimedWorld(t, seed, reached)
		running := make([]*process, 1+seed%2)
		for i := range running {
			w.spawn(func(p *process) {
				if attempts := p.untilDone(longBody(i == 1), pick(w, 2, 4)); attempts > maxLongAttempts {
					w.fail("STARVED", "a long transaction took %d attempts", attempts)
				}
				running = slices.DeleteFunc(running, func(o *process) bool { return o == p })
			})
			running[i] = w.processes[len(w.processes)-1]
		}
		for len(running) > 0 {
			for _, p := range running {
				p.checkDeadlines()
			}
			w.takeTurn()
		}
		w.settle()
	})
}

// checkDeadlines checks a long transaction that has no answer yet. After its commit it applies its
// parts, which takes as long as they are many, so from then on it must keep reporting progress.
func (p *process) checkDeadlines() {
	w := p.w
	op := w.oracle.byID[p.id]
	committed := op != nil && op.committed
	switch {
	case !committed && w.now > lastExpiry:
		w.fail("STARVED", "a long transaction has not committed after %d ms", w.now)
	case committed && w.now > p.progressed+clientTimeout:
		w.fail("TIMEOUT", "a committed transaction has reported no progress for %d ms", w.now-p.progressed)
	case w.now > 2*lastExpiry:
		w.fail("STUCK", "a committed transaction has no answer after %d ms", w.now)
	}
}

// TestStalledTransactionFreesItsKeys stops a long transaction that has renewed its lease.
func TestStalledTransactionFreesItsKeys(t *testing.T) {
	explore(t, fewSeeds(t), []string{"stalled with holds"}, func(seed uint64, reached map[string]int) {
		w := newTimedWorld(t, seed, reached)
		w.spawn(func(p *process) { p.untilDone(longBody(false), 4) })
		long := w.processes[len(w.processes)-1]
		for renewed := reached["lease renewed"] + 1 + w.rng.IntN(10); reached["lease renewed"] < renewed; {
			w.takeTurn()
		}
		long.stop()
		w.processes = slices.DeleteFunc(w.processes, func(p *process) bool { return p == long })
		if w.hasRecordsOf(long) {
			reached["stalled with holds"]++
		}
		for end := w.now + txn.MaxLease + turn; w.now < end; {
			w.takeTurn()
		}
		for _, g := range w.groups {
			if slices.ContainsFunc(g.leases, func(o txn.Owner) bool { return o.Origin == long.id.Lane.Origin }) || w.hasRecordsOf(long) {
				w.fail("STUCK", "a stalled transaction keeps keys in group %d", g.gid)
			}
		}
		w.settle()
	})
}

func (w *world) hasRecordsOf(p *process) bool {
	return slices.ContainsFunc(w.groups, func(g *group) bool {
		return slices.ContainsFunc(g.leader.Publish().Transactions().All(), func(rec *txn.Record) bool { return rec.ID.Lane.Origin == p.id.Lane.Origin })
	})
}

// newTimedWorld returns a world without faults, with expiring keys and two steady writers.
func newTimedWorld(t *testing.T, seed uint64, reached map[string]int) *world {
	w := newWorldAt(t, seed, reached, version.Latest)
	w.faults, w.timed = 0, true
	w.spawn(func(p *process) {
		for i := range expiringKeys {
			w.expiring = append(w.expiring, fmt.Sprint("k", i))
			p.plain(command("SET", w.expiring[len(w.expiring)-1], i, "PX", (i+1)*expiryGap))
		}
	})
	w.finishProcesses()
	w.spawn((*process).steadyWriter)
	w.spawn((*process).steadyWriter)
	return w
}

func longBody(reverse bool) []kv.Command {
	body := []kv.Command{command("INCR a")}
	for i := range expiringKeys {
		body = append(body, command("GET", fmt.Sprint("k", i)))
	}
	if reverse {
		slices.Reverse(body)
	}
	return body
}

// steadyWriter also writes a key that the long transactions find late, and so queues for it.
func (p *process) steadyWriter() {
	for w := p.w; ; p.idle() {
		p.untilDone([]kv.Command{command("INCR a"), command("SET", fmt.Sprint("k", w.rng.IntN(expiringKeys)), "v XX KEEPTTL")}, 0)
	}
}

// untilDone retries a transaction as a node does, and returns the attempts that ran its body. It
// pauses so many times before each command, and a short one has a client's timeout.
func (p *process) untilDone(body []kv.Command, pauses int) (attempts int) {
	w, began := p.w, p.w.now
	plan := txn.Plan{Began: 1000*began + 1 + w.rng.Int64N(999)}
	deadline, mark := began+clientTimeout, 0
	keys := body[0].AllKeys()
	for {
		a, took, err := p.runOnce(plan, keys, body, pauses)
		if took > 0 {
			attempts++
		}
		switch {
		case err == nil:
			if pauses == 0 && w.now-began > clientTimeout {
				w.reached["waited beyond a timeout"]++
			}
			return attempts
		case errors.Is(err, txn.ErrBehind) && a.Ahead() != mark:
			mark = a.Ahead()
			deadline = min(w.now+2*clientTimeout, began+maxBehind)
		case pauses == 0 && w.now > deadline:
			w.fail("TIMEOUT", "a writer gets %v after %d ms", err, w.now-began)
		}
		if used := a.Used(); len(used) > len(keys) {
			keys = used
		}
		plan = plan.After(err, took)
	}
}

// runOnce makes one attempt, and returns how long its body took.
func (p *process) runOnce(plan txn.Plan, keys []kv.Key, body []kv.Command, pauses int) (a *txn.Attempt, took int, err error) {
	w, op := p.w, &operation{bodies: [][]kv.Command{body}}
	plan.Progress = func(int) { p.progressed = w.now }
	a = p.begin(plan, keys)
	w.oracle.byID[p.id] = op
	start := w.now
	a.Run(nil, func(tx *txn.Tx) (_ kv.Reply, err error) {
		written := map[kv.Key]bool{}
		for i := 0; i < len(body) && a.Err() == nil; i++ {
			for range pauses {
				p.pause()
			}
			var reply kv.Reply
			reply, err = p.exec(tx, body[i], written)
			op.replies = reply.Append(op.replies)
		}
		return kv.Reply{}, err
	})
	took = int(w.now - start)
	p.progressed = w.now
	err = p.end(a)
	w.acknowledge(op, err == nil)
	return a, took, err
}

// takeTurn lets time pass, and everybody act once.
func (w *world) takeTurn() {
	w.now += turn
	for _, g := range w.groups {
		g.commit(machine.EncodeTick(g.leader.Clock() + turn))
		g.expireLeases()
		g.recoverIdle()
	}
	w.changed()
	for _, p := range slices.Clone(w.processes) {
		w.resume(p)
	}
	key := pick(w, w.expiring...)
	s := shard.Of([]byte(key), shards)
	r := w.route(s).leader
	if code, reply := r.Publish().Read(&r.rows, s, command("GET", key)); code == machine.OK {
		w.compare("READ", command("GET", key), reply, 1)
	}
}

// idleRecords is how many records of a transaction a leader has seen, and since when.
type idleRecords struct {
	count int
	since int64
}

// recoverIdle recovers the transactions whose records have not changed for a while.
func (g *group) recoverIdle() {
	table, seen := g.leader.Publish().Transactions(), map[txn.ID]idleRecords{}
	for _, rec := range table.All() {
		if _, ok := seen[rec.ID]; !ok {
			seen[rec.ID] = idleRecords{table.Records(rec.ID), g.w.now}
			if last := g.idle[rec.ID]; last.count == seen[rec.ID].count {
				seen[rec.ID] = last
			}
		}
		if g.w.now-seen[rec.ID].since == recoverAfter {
			g.w.recover(rec)
		}
	}
	g.idle = seen
}
