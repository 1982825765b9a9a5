package proposal

import (
	"slices"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/fairshare"
	"shardkv/internal/consensus"
	"shardkv/internal/txn"
)

const (
	// proposers is how many entries of client commands may be under way at once. An
	// entry costs three syncs and some 300 µs of CPU on all replicas together, however
	// few commands it carries. So while one is under way, the next leaves only once it
	// holds fillCommands or fillBytes.
	proposers    = 3
	fillCommands = 64
	fillBytes    = 256 << 10
	// When the only entry under way is back, the clients that it answered are about to
	// send again, and the next entry waits for them. If it left at once, they would
	// miss it and travel in the one after that: two groups of clients that take turns,
	// each in entries of half the size. It waits for gatherPercent of them, since some go
	// to other groups; gatherFactor times as long as the last entry took, so that a fast
	// disk is not slowed down; and gatherTimeout at most.
	gatherPercent = 80
	gatherFactor  = 2
	gatherTimeout = 2 * time.Millisecond
	// If a small entry took busyFactor times as long as the quickest one, processors or
	// disks are busy, and fewer, larger entries are faster for everybody. Then the next one
	// waits busyGather times as long, up to busyTimeout, and for as many commands as entries
	// usually hold: with many groups few of the clients come back to this one, and by the
	// last entry alone each small one would be followed by a smaller one.
	busyFactor  = 4
	busyGather  = 3
	busyTimeout = 16 * time.Millisecond
	// usualOf is over about how many entries their usual size is averaged.
	usualOf = 16
	// The time of the quickest entry is forgotten slowly, since the network between the
	// voters may have changed: after leastFades entries it counts as e times as long.
	leastFades = 10_000
	// entryCommands and entryBytes bound the client commands of one entry, and their weight.
	// What arrived together and is larger by itself has an entry to itself.
	entryCommands = 256
	entryBytes    = 1 << 20
	// The steps of transactions often come one by one, each waiting for the last. If fewer than
	// fruitful submissions have joined a step by the end of its wait, the next skipEntries
	// entries do not hold steps back. Never to wait would make the entries of many clients small.
	fruitful    = 2
	skipEntries = 32
	// smallBytes is the size up to which a submission needs no room in the shared pool.
	smallBytes = 4 << 10
)

// submission is a set of batches that arrived together; they share one entry.
type submission struct {
	batches  []machine.EncodedBatch
	commands int
	steps    int // of transactions, and wide batches
	clients  int // commands that are likely to be followed by another
	surplus  int // commands of wide batches, other than their first
	bytes    int
	weight   int  // bytes, and what the commands write beside them
	held     bool // it leaves only with another one, or after a flush
	replies  []machine.BatchReply
	err      error
	done     chan struct{} // closed once replies or err is set
}

func newSubmission(batches []machine.EncodedBatch) *submission {
	s := &submission{batches: batches, done: make(chan struct{})}
	var last txn.ID
	for _, b := range batches {
		s.commands, s.bytes, s.weight = s.commands+b.Commands, s.bytes+len(b.Data), s.weight+b.Weight
		if b.WideKeys != nil { // it stands for a transaction, whose client may send one command next
			s.steps++
			s.clients++
			s.surplus += max(b.Commands-1, 0)
			continue
		}
		if b.Step == nil {
			s.clients += b.Commands
			continue
		}
		if s.steps++; b.Step.Validates() && b.Step.ID != last { // a transaction has a step for each shard
			s.clients, last = s.clients+1, b.Step.ID
		}
	}
	return s
}

func (s *submission) finish(replies []machine.BatchReply, err error) {
	s.replies, s.err = replies, err
	close(s.done)
}

// queue holds the submissions that no entry has taken yet.
type queue struct {
	mu       sync.Mutex
	ready    sync.Cond
	list     []*submission
	commands int            // in list
	steps    int            // in list
	bytes    int            // in list
	surplus  int            // in list
	held     int            // submissions in list
	most     int64          // bytes at which put refuses
	pool     fairshare.Pool // may lower that for large submissions
	flying   int            // entries under way
	want     int            // commands worth waiting for; 0 = leave at once
	timer    *time.Timer    // ends the wait for them
	joined   int            // submissions that came while others waited
	skip     int            // entries for which steps do not wait
	least    time.Duration  // how long the quickest entry took lately
	usual    float64        // commands of an entry, lately
	closed   bool
}

// put appends a submission unless the queue is full. Its size does not count, or
// small submissions would take every gap before a large one fits.
func (q *queue) put(s *submission) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
		return ErrClosed
	case int64(q.bytes) >= q.limit(s):
		return consensus.ErrOverloaded
	}
	was := q.due()
	if len(q.list) > q.held {
		q.joined++
	}
	q.list = append(q.list, s)
	q.count(s, 1)
	if !was && q.due() { // else there is nothing to do, or somebody is on it
		q.cond().Signal()
	}
	return nil
}

// limit returns the bytes at which the queue is full for a submission. A few large ones can
// fill a share of the pool, and must not keep small commands out.
func (q *queue) limit(s *submission) int64 {
	if s.bytes <= smallBytes {
		return q.most
	}
	return q.pool.Limit(q.most)
}

// count adds a submission to the sums of the list, or with -1 takes it out.
func (q *queue) count(s *submission, sign int) {
	q.commands, q.steps, q.bytes = q.commands+sign*s.commands, q.steps+sign*s.steps, q.bytes+sign*s.bytes
	q.surplus += sign * s.surplus
	if s.held {
		q.held += sign
	}
}

// flush ends the wait of the submissions that are held.
func (q *queue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.held == 0 {
		return
	}
	for _, s := range q.list {
		s.held = false
	}
	if q.held = 0; q.due() {
		q.cond().Signal()
	}
}

func (q *queue) cond() *sync.Cond {
	if q.ready.L == nil {
		q.ready.L = &q.mu
	}
	return &q.ready
}

// remove takes a submission back that no entry has taken.
func (q *queue) remove(s *submission) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, t := range q.list {
		if t == s {
			q.list = slices.Delete(q.list, i, i+1)
			q.count(s, -1)
			return true
		}
	}
	return false
}

// idle says whether no submission waits or is under way.
func (q *queue) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list) == 0 && q.flying == 0
}

// due says whether an entry should leave now.
func (q *queue) due() bool {
	return len(q.list) > q.held && (q.full() || q.flying == 0 && (q.arrived() >= q.want || q.steps > 0 && q.skip > 0))
}

// arrived returns the commands that wait, with a wide batch counting as one.
func (q *queue) arrived() int { return q.commands - q.surplus }

// full says whether what waits is worth an entry beside those under way.
func (q *queue) full() bool { return q.commands >= fillCommands || q.bytes >= fillBytes }

// take waits until an entry is due and returns as many submissions as fit it;
// nil once the queue is closed. landed must follow.
func (q *queue) take() []*submission {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.due() && !q.closed {
		q.cond().Wait()
	}
	commands, weight, n := 0, 0, 0
	for _, s := range q.list {
		if weight += s.weight; n > 0 && (commands+s.commands > entryCommands || weight > entryBytes) {
			break
		}
		commands, n = commands+s.commands, n+1
		q.count(s, -1)
	}
	taken := slices.Clone(q.list[:n])
	q.list = slices.Delete(q.list, 0, n)
	q.skip = max(q.skip-1, 0)
	if q.flying++; q.due() {
		q.cond().Signal() // what had no room does not wait for the next submission
	}
	return taken
}

// landed notes that an entry is back: how many clients it had, and how long it took.
// If no other is under way, the next one waits until its clients are here again, or
// for a bounded time. telling: the entry was small and succeeded, so the time it took
// tells how busy the machine is. The caller must call take next: nobody is woken here.
func (q *queue) landed(clients int, took time.Duration, telling bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	busy := false
	if telling {
		if q.least += q.least / leastFades; q.least == 0 || took < q.least {
			q.least = took
		}
		busy = took > busyFactor*q.least
	}
	q.usual += (float64(min(clients, fillCommands)) - q.usual) / usualOf
	if q.flying--; q.flying == 0 && q.commands < fillCommands {
		q.joined = 0
		q.want = ((clients+q.arrived())*gatherPercent + 50) / 100 // rounded
		wait := min(gatherFactor*took, gatherTimeout)
		if busy {
			wait = min(busyGather*took, busyTimeout)
			if q.want > 1 { // a lone client has nobody to wait for
				q.want = max(q.want, int(q.usual))
			}
		}
		if q.timer == nil {
			q.timer = time.AfterFunc(wait, q.gathered)
		} else {
			q.timer.Reset(wait)
		}
	}
}

// gathered ends the wait for more.
func (q *queue) gathered() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.flying == 0 && q.steps > 0 && len(q.list) > q.held && !q.due() && q.joined < fruitful {
		q.skip = skipEntries
	}
	if q.want = 0; q.due() {
		q.cond().Signal()
	}
}

// close refuses what waits and what still comes.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, s := range q.list {
		s.finish(nil, ErrClosed)
	}
	q.list, q.commands, q.steps, q.bytes, q.held = nil, 0, 0, 0, 0
	q.surplus = 0
	q.cond().Broadcast()
}
