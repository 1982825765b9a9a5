package txnsim

import (
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/txn"
)

// reserveTimeout is how long, in ms, a Load queues at a leader.
const reserveTimeout = 1250

// reserve does what a leader does with its reservations before a query reaches the machine. It
// says whether that has answered the query.
func (p *process) reserve(g *group, q *txn.Query) (a txn.Answer, answered bool) {
	w := p.w
	switch {
	case q.Kind == txn.Release:
		g.reserved.Release(q.Owner, w.now)
		return a, true
	case q.Kind == txn.Renew:
		w.reached["lease renewed"]++
		if a.Verdict = g.reserved.Renew(q, w.now); a.Verdict == txn.Busy {
			w.reached["preempted"]++
		}
		return a, true
	case q.Kind != txn.Load || !q.Exclusive && q.Lease == 0 || g.leader.Publish().Transactions().Behind(q, g.leader.Clock()) > 0:
		return a, false
	}
	if a = g.reserved.Obstacle(q, w.now, txn.StuckAfter); a.Verdict == txn.Behind || q.Lease == 0 {
		return a, a.Verdict != txn.OK
	}
	waiting, granted := true, false
	g.reserved.Request(q, w.now, func(ok bool) { waiting, granted = false, ok })
	for end := w.now + reserveTimeout; waiting && q.Queue && w.now < end && w.timed; {
		p.pause()
	}
	if granted {
		g.leases = append(g.leases, q.Owner)
		return txn.Answer{}, false
	}
	if !waiting {
		w.reached["preempted"]++
	}
	a = g.reserved.Obstacle(q, w.now, 0)
	a.Verdict = max(a.Verdict, txn.Busy)
	g.reserved.Release(q.Owner, w.now)
	return a, true
}

func (g *group) expireLeases() {
	g.leases = slices.DeleteFunc(g.leases, func(o txn.Owner) bool { return g.reserved.Expire(o, g.w.now) == 0 })
}

// jumpsQueue says whether a leader refuses a step for another attempt's reservation. Only timed
// worlds ask, so that the others show that safety needs no reservations.
func (g *group) jumpsQueue(b machine.Batch) bool {
	return g.w.timed && b.Step != nil && b.Step.Part == 0 && g.reserved.Refuses(b.Step)
}

// awaitLocks waits a while for the locks on the keys of a Load that may wait.
func (p *process) awaitLocks(g *group, q *txn.Query) {
	locked := func(op txn.Op) bool {
		return g.leader.Publish().Transactions().BlocksOwner(op.Key, q.Owner, q.Exclusive)
	}
	for end := p.w.now + 250; p.w.timed && q.Waits() && p.w.now < end && slices.ContainsFunc(q.Ops, locked); {
		p.pause()
	}
}
