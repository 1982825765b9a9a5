package txn

import (
	"errors"

	"shardkv/internal/kv"
)

// Plan says how an attempt deals with contention. The zero value is optimistic.
// No plan affects safety.
type Plan struct {
	ReadOnly  bool // no write is expected
	NoTouch   bool // see Query
	NoRetry   bool // the Commit fails at a shard that is moving or throttled, rather than wait for it
	Lease     int  // if set, queue for the keys and reserve them for so many ms
	Conflicts int  // failed validations so far
	Faults    int  // attempts that found a shard unavailable
	Refusals  int  // attempts that reserved, and found a key taken; a turn lost to a fault counts as several
	Spent     int  // ms that failed attempts have worked in vain
	Loads     int  // rounds of Load; an attempt counts on from here

	// Shared are keys that the bodies only read. Unless the attempt reserves, it waits for their writers only.
	Shared []kv.Key
	// Idle are keys that the bodies probably leave unchanged. They are not reserved, unless attempts keep failing.
	Idle []kv.Key

	Began  int64 // when the transaction arrived, in µs since the Unix epoch; see Query.Priority
	HoldID ID    // set it if WantsHolds; no other attempt may use its lane until Finish

	IDs IDSource // for the holds of a body that walks

	PartWeight int                // in the place of partWeight, so that a simulator's small transactions have parts
	Now        func() int64       // optional; a steady clock in ms, without which no lease is renewed
	Memory     Memory             // optional
	Progress   func(timeouts int) // optional; a large attempt gets on, and needs so much time for its next step
}

const (
	minLease = 500
	// priorityAfter is how long, in ms, a transaction works before it gets a priority.
	priorityAfter = 1000
	// priorityAfterRefusals gives one to a short transaction too, which others may keep displacing.
	priorityAfterRefusals = 4
	// holdAfter is the number of conflicts after which an attempt holds its expiring keys.
	// The reservations of the last attempt have kept writers away, but not time.
	holdAfter = 2
	// lockReadsAfter is the number of failures after which an attempt without writes
	// validates by logged locks, which need no History.
	lockReadsAfter = 3
	// localAfter is the number of round trips after which an attempt loads from local replicas.
	// Those must catch up first, which takes about as long as so many round trips.
	localAfter = 128
)

// After returns the plan that follows a failed attempt, whose bodies took so many ms.
// Nothing is reserved while a key is unavailable, since that would block the others too.
func (p Plan) After(err error, took int) Plan {
	p.Spent += took
	switch {
	case errors.Is(err, ErrConflict):
		p.Conflicts++
	case errors.Is(err, ErrBusy):
		p.Refusals += min(p.Lease, 1)
	case errors.Is(err, ErrBehind) && p.Spent >= priorityAfter:
		// A long transaction goes on reserving, since its next optimistic attempt would be wasted.
	case errors.Is(err, ErrStuck), errors.Is(err, ErrBehind):
		return Plan{ReadOnly: p.ReadOnly, Spent: p.Spent, Began: p.Began, Now: p.Now}
	default:
		if p.Lease > 0 { // While shards keep moving, its next turn would be lost too if it queued as long again.
			p.Refusals = max(p.Refusals, priorityAfterRefusals)
		}
		p.Lease = 0
		p.Faults++
		return p
	}
	p.Lease = p.leaseFor(took)
	return p
}

// leaseFor returns the lease of an attempt that works for so many ms.
func (p Plan) leaseFor(took int) int { return min(max(p.Lease, minLease+2*took), MaxLease) }

// WantsHolds says whether the next attempt should stop time for its keys that expire soon.
func (p Plan) WantsHolds() bool {
	return p.Lease > 0 && (p.Conflicts >= holdAfter || p.Spent >= priorityAfter)
}

// A message about many shards fails if one has moved, which during a rebalance may be
// every time. After a fault, each shard therefore gets its own, which follows it.
func (p Plan) loadsByShard() bool    { return p.Faults > 0 && p.Lease == 0 }
func (p Plan) preparesByGroup() bool { return p.Faults == 0 && !p.locksReads() }
func (p Plan) commitsByShard() bool  { return p.Faults > 0 && p.locksReads() }
func (p Plan) locksReads() bool      { return p.Faults+p.Conflicts >= lockReadsAfter }

// A replica that is far behind must not fail every attempt.
func (p Plan) loadsLocally() bool { return p.Loads >= localAfter && p.Conflicts <= lockReadsAfter }
