package txn

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// renewEvery is how often, in ms, an attempt that advances renews its reservations.
const renewEvery = minLease / 2

// lease is what an attempt knows of its reservations. Times are of Plan.Now.
type lease struct {
	groups   []reservedAt
	manyKeys bool // it reserves with several queries to one group
	running  bool // it has its first keys
	started  int64
	renewed  int64
	final    bool // it is committing, so it goes on even if it was preempted
}

// reservedAt is a group in which an attempt has reserved, and one of those keys.
type reservedAt struct {
	gid shard.GID
	key kv.Key
}

// noteReservation makes the attempt renew and release the reservations of a Load.
func (a *Attempt) noteReservation(load *Query) {
	if !slices.ContainsFunc(a.lease.groups, func(at reservedAt) bool { return at.gid == load.Group }) {
		a.lease.groups = append(a.lease.groups, reservedAt{load.Group, load.Ops[0].Key})
	}
}

// leaseQueries returns a query for each group in which the attempt has reserved.
func (a *Attempt) leaseQueries(model Query) []Query {
	queries := make([]Query, len(a.lease.groups))
	for i, at := range a.lease.groups {
		queries[i] = model
		queries[i].Owner = a.owner
		queries[i].Group = at.gid
		queries[i].Ops = []Op{{Key: at.key}}
	}
	return queries
}

func (a *Attempt) renews() bool {
	return a.plan.Lease > 0 && a.plan.Now != nil
}

// beginWork notes that the attempt no longer queues.
func (a *Attempt) beginWork() {
	if a.renews() {
		a.lease.running = true
		a.lease.started = a.plan.Now()
	}
}

// worked returns the ms since beginWork.
func (a *Attempt) worked() int {
	if !a.lease.running {
		return 0
	}
	return int(a.plan.Now() - a.lease.started)
}

// priority returns the Query.Priority of the attempt. One that queues several times in a group gets
// it after one refusal, since it may have waited for those who wait for its earlier keys.
func (a *Attempt) priority() int64 {
	refused := a.plan.Refusals >= priorityAfterRefusals || a.lease.manyKeys && a.plan.Refusals > 0
	if a.renews() && (refused || a.plan.Spent+a.worked() >= priorityAfter) {
		return a.plan.Began
	}
	return 0
}

// Waiting renews the lease of an attempt that waits for its turn behind others that advance.
func (a *Attempt) Waiting() { a.renew() }

// Progress reports work that the body does outside the attempt, such as a walk over the keys.
// After an error the body must return.
func (tx *Tx) Progress() error {
	tx.a.allowForWork()
	return tx.a.err
}

// renew tells the leaders, if it is time, that the attempt advances. Since only work calls it,
// the lease of an attempt that has stalled runs out.
func (a *Attempt) renew() {
	a.keepPatterns()
	if !a.renews() || a.err != nil {
		return
	}
	now := a.plan.Now()
	if now-a.lease.renewed < renewEvery || a.worked() < renewEvery && a.priority() == 0 && !a.lease.manyKeys {
		return
	}
	a.lease.renewed = now
	renewal := Query{Kind: Renew, Lease: a.plan.leaseFor(a.worked()), Priority: a.priority()}
	answers, _ := a.cluster.Query(a.leaseQueries(renewal)) // the commit finds out what a failure has cost
	if !a.lease.final && slices.ContainsFunc(answers, func(answer Answer) bool { return answer.Verdict == Busy }) {
		a.fail(ErrBusy)
		return
	}
	a.keepHolds(now)
}
