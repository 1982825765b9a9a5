package txn

import (
	"maps"
	"slices"

	"shardkv/internal/kv"
)

// Reservations is a leader's table of the attempts that have reserved keys or queue for them.
// It decides who goes first, and never what is correct. Attempts that only read share a key, but
// do not overtake one that writes. Times are in ms of any steady clock. The zero value is empty.
type Reservations struct {
	queues   map[kv.Key][]*request // in the order of arrival
	owners   map[Owner]*reserver
	renewals int
	convoy   convoy
}

// reserver is an attempt that holds keys or queues for them.
type reserver struct {
	owner    Owner
	priority int64 // see Query.Priority
	requests []*request

	holds        bool
	since, until int64 // the first grant, and the end of the lease
	renewal      int   // Reservations.renewals at its last renewal, or 0
	preempted    bool  // it has lost its keys, and is kept until it learns that
}

// request is granted once it is at the front of the queues of all its keys.
type request struct {
	by     *reserver
	keys   []kv.Key
	shared bool
	behind int // queues in which it is not at the front
	lease  int64
	done   func(granted bool)
}

// front returns the requests whose turn it is: the first, and if that only reads, the readers right behind it.
func front(queue []*request) []*request {
	writer := slices.IndexFunc(queue, func(r *request) bool { return !r.shared })
	if writer < 0 {
		return queue
	}
	return queue[:max(writer, 1)]
}

// outranks says whether one Query.Priority takes keys from another.
func outranks(a, b int64) bool { return a != 0 && (b == 0 || a < b) }

// Len returns the number of attempts in the table.
func (t *Reservations) Len() int { return len(t.owners) }

// holder returns the attempt that holds a key or is next for it, unless that is owner or can share with it.
func (t *Reservations) holder(key kv.Key, owner Owner, shared bool) *reserver {
	queue := t.queues[key]
	if len(queue) == 0 || queue[0].by.owner == owner || shared && queue[0].shared {
		return nil
	}
	return queue[0].by
}

// Taken says whether somebody other than owner holds a key or is next for it.
func (t *Reservations) Taken(key kv.Key, owner Owner) bool { return t.holder(key, owner, false) != nil }

// Refuses says whether a step would take a key from somebody else. Readers let a step pass that only reads.
func (t *Reservations) Refuses(s *Step) bool {
	return slices.ContainsFunc(s.Ops, func(op Op) bool { return t.holder(op.Key, s.Owner, !op.Exclusive()) != nil })
}

// List returns the reserved keys, or as many of them as a Reserved holds.
func (t *Reservations) List() (list Reserved) {
	for key := range maps.Keys(t.queues) {
		if len(list) == MaxReserved {
			break
		}
		list = append(list, kv.Hash48([]byte(key.Name)))
	}
	return list
}

// Obstacle answers a Load that finds its keys reserved, and has the verdict OK for any other.
// It is Behind if their holder has renewed its lease and is at least minAge old, or is a long transaction.
func (t *Reservations) Obstacle(q *Query, now, minAge int64) Answer {
	var a Answer
	for i := range q.Ops {
		holder := t.holder(q.Ops[i].Key, q.Owner, q.shares())
		switch {
		case holder == nil || outranks(q.Priority, holder.priority):
		case holder.renewal != 0 && now-holder.since >= minAge:
			return Answer{Verdict: Behind, Records: holder.renewal}
		case holder.priority != 0 && holder.holds && now-holder.since >= StuckAfter:
			return Answer{Verdict: Behind, Records: maxRecords} // it has stalled before its first renewal here
		default:
			a.Verdict = Busy
		}
	}
	return a
}

// Request queues for the keys of a Load. done is called once, possibly before Request returns.
// The owner must be released after a refusal, or if it gives up.
func (t *Reservations) Request(q *Query, now int64, done func(granted bool)) {
	by := t.enter(q.Owner)
	if by.preempted {
		done(false)
		return
	}
	by.priority = max(by.priority, q.Priority)
	t.convoy = t.convoy.next(len(t.owners), now)
	r := &request{by: by, shared: q.shares(), lease: int64(q.Lease), done: done}
	for i := range q.Ops {
		key := q.Ops[i].Key
		if r.covered(t.queues[key]) {
			continue
		}
		t.preempt(key, r, now)
		queue := append(t.queues[key], r)
		if len(front(queue)) < len(queue) {
			r.behind++
		}
		r.keys = append(r.keys, key)
		t.queues[key] = queue
	}
	by.requests = append(by.requests, r)
	if r.behind == 0 {
		r.grant(now)
	}
}

// covered says whether the request's attempt has its turn in a queue, or the request stands in it already.
func (r *request) covered(queue []*request) bool {
	if len(queue) > 0 && queue[len(queue)-1] == r {
		return true
	}
	return slices.ContainsFunc(front(queue), func(other *request) bool { return other.by == r.by })
}

func (t *Reservations) enter(owner Owner) *reserver {
	if t.owners == nil {
		t.queues = map[kv.Key][]*request{}
		t.owners = map[Owner]*reserver{}
	}
	if t.owners[owner] == nil {
		t.owners[owner] = &reserver{owner: owner}
	}
	return t.owners[owner]
}

// preempt takes all keys from the attempts of a lower priority that hold or await a key,
// unless they can share it with the request.
func (t *Reservations) preempt(key kv.Key, r *request, now int64) {
	yields := func(other *request) bool {
		return outranks(r.by.priority, other.by.priority) && !(r.shared && other.shared)
	}
	for {
		i := slices.IndexFunc(t.queues[key], yields)
		if i < 0 {
			return
		}
		loser := t.queues[key][i].by
		loser.preempted = true
		t.dropRequests(loser, now)
	}
}

func (r *request) grant(now int64) {
	by := r.by
	if !by.holds {
		by.holds = true
		by.since = now
	}
	by.until = max(by.until, now+r.lease)
	r.finish(true)
}

func (r *request) finish(granted bool) {
	if done := r.done; done != nil {
		r.done = nil
		done(granted)
	}
}

// Renew answers a query of that kind. Busy tells an attempt that it was preempted.
func (t *Reservations) Renew(q *Query, now int64) Verdict {
	by := t.owners[q.Owner]
	switch {
	case by == nil:
		return OK // an attempt may well commit without its reservations
	case by.preempted:
		return Busy
	}
	t.renewals = t.renewals%maxRecords + 1
	by.renewal = t.renewals
	by.priority = max(by.priority, q.Priority)
	by.until = max(by.until, now+int64(q.Lease))
	return OK
}

// Expire releases an owner whose lease is over. Otherwise it returns the ms that are left.
func (t *Reservations) Expire(owner Owner, now int64) (left int64) {
	by := t.owners[owner]
	if by == nil || !by.holds {
		return 0
	}
	if now < by.until {
		return by.until - now
	}
	t.Release(owner, now)
	return 0
}

// Release ends the reservations of an owner, and refuses its waiting requests.
func (t *Reservations) Release(owner Owner, now int64) {
	if by := t.owners[owner]; by != nil {
		t.dropRequests(by, now)
		delete(t.owners, owner)
	}
}

func (t *Reservations) dropRequests(by *reserver, now int64) {
	for _, r := range by.requests {
		r.finish(false)
	}
	for _, r := range by.requests {
		for _, key := range r.keys {
			t.dequeue(r, key, now)
		}
	}
	by.requests = nil
}

func (t *Reservations) dequeue(r *request, key kv.Key, now int64) {
	queue := t.queues[key]
	at := slices.Index(queue, r)
	served := len(front(queue)) // the others that have their turn already
	if at < served {
		served--
	}
	queue = slices.Delete(queue, at, at+1)
	if len(queue) == 0 {
		delete(t.queues, key)
		return
	}
	t.queues[key] = queue
	for _, next := range front(queue)[served:] {
		next.behind--
		if next.behind == 0 {
			next.grant(now)
		}
	}
}
