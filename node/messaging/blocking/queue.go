package blocking

import (
	"slices"
	"sort"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
)

// Clients are woken one at a time, so that the oldest gets the first element. That takes a
// commit for each while new clients yield, so all are woken if at least burst can be served.
const burst = 16

// queue holds the tickets with one condition at one group, oldest first.
type queue struct {
	key     keyHash
	cond    condition.Condition
	entries []*entry
	woken   int // elements that the entries whose turn it is may take

	served wake.Signal // nothing is left for the entries, or no entry is left
}

// keyHash names a key as Registry.Signal does. A collision costs one evaluation.
type keyHash struct {
	gid  shard.GID
	hash uint64
}

// entry is a ticket in a Registry.
type entry struct {
	id      uint64
	session *session
	queue   *queue
	since   time.Time
	takes   int       // see condition.Takes
	wokenAt time.Time // zero while it waits
	asked   shard.GID // the last group that it was sent on to
}

// insert places an entry by its age. A slow update makes its tickets seem younger, so the entries
// of one node are kept in the order of their IDs, which is the order of their commands.
func (q *queue) insert(e *entry) {
	i := sort.Search(len(q.entries), func(i int) bool { return q.entries[i].since.After(e.since) })
	// Move ahead of the node's later clients.
	for j := i - 1; j >= 0; j-- {
		other := q.entries[j]
		if other.session != e.session {
			continue
		}
		if other.id < e.id {
			break
		}
		i, e.since = j, other.since
	}
	// Move behind its earlier ones.
	for j := i; j < len(q.entries); j++ {
		other := q.entries[j]
		if other.session != e.session {
			continue
		}
		if other.id > e.id {
			break
		}
		i, e.since = j+1, other.since
	}
	q.entries = slices.Insert(q.entries, i, e)
}

func (q *queue) remove(e *entry) {
	q.endTurn(e)
	i := slices.Index(q.entries, e)
	q.entries = slices.Delete(q.entries, i, i+1)
}

func (q *queue) endTurn(e *entry) {
	if !e.wokenAt.IsZero() {
		e.wokenAt = time.Time{}
		q.woken -= e.takes
	}
}

// wake gives the oldest entries their turn. busy is q.woken from before available was
// read: those entries may have taken their elements since.
func (q *queue) wake(available, busy int, out map[*session][]notice) {
	if available != condition.Everyone && !q.servesBurst(available) {
		available = min(available, 1)
	}
	for _, e := range q.entries {
		if busy >= available {
			return
		}
		if e.wokenAt.IsZero() {
			e.wokenAt, q.woken, busy = time.Now(), q.woken+e.takes, busy+e.takes
			out[e.session] = append(out[e.session], notice{id: e.id})
		}
	}
}

// servesBurst says whether so many elements give something to the first burst entries.
func (q *queue) servesBurst(available int) bool {
	if len(q.entries) < burst {
		return false
	}
	for _, e := range q.entries[:burst-1] {
		available -= e.takes
	}
	return available > 0
}

// redirect tells each entry once which group to ask.
func (q *queue) redirect(ask shard.GID, out map[*session][]notice) {
	for _, e := range q.entries {
		if e.asked != ask {
			e.asked = ask
			out[e.session] = append(out[e.session], notice{e.id, ask})
		}
	}
}
