package reads

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/router/segment"
)

// waves gathers the reads of a node for all groups. A wave has one message for each group that needs
// one. They leave together, so that a node that answers for one group can confirm the term of another
// (confirm.go). Each is answered by itself, so a slow group holds up only its own reads.
//
// No goroutine is set aside for waves. One forms like this:
//
//  1. Whoever has put reads into a Queue claims a flight there, and joins the queue to the next wave.
//  2. The first to join must have the wave sent. The others only wait for their replies.
//  3. That sender lets other clients run, takes all queues that have joined, and fills a message from each.
//     The next queue to join begins a new wave, so several waves may be under way.
//  4. It hands the messages to workers, except that of its own queue, which it sends itself.
//  5. Whoever has had a message answered joins its queue to the next wave, if more reads have come.
//
// While processors are short, a call costs as much as several reads. Step 3 then also waits for the
// clients of the last waves to come back with their next reads. wave.Pacer decides for how many and
// how long. That changes only the size of waves, and never the result of a read.
type waves struct {
	epoch    time.Time
	waiting  atomic.Pointer[clientCount] // of the next wave
	awaited  atomic.Int64                // clients that the next wave still waits for, if positive
	paced    atomic.Bool                 // processors are short
	gathered chan struct{}               // poked when awaited reaches 0

	mu    sync.Mutex
	next  []*Queue     // each has claimed a flight
	last  *clientCount // of the last wave; those of earlier ones wait for a slow group, and are not expected back
	pacer wave.Pacer
}

// clientCount counts the clients of one wave that have not gone on yet.
type clientCount struct{ atomic.Int64 }

// Client is a connection as the pacing of waves sees it. The zero value waits for no wave.
type Client struct{ wave *clientCount }

// Enter notes that a client has put reads into queues that are InWave. Client.Leave must follow.
func (set *Set) Enter(c *Client) { set.waves.enter(c) }

func newWaves() *waves {
	w := &waves{epoch: time.Now(), gathered: make(chan struct{}, 1), last: new(clientCount)}
	w.waiting.Store(new(clientCount))
	return w
}

func (w *waves) now() int64 { return time.Since(w.epoch).Microseconds() }

// enter counts a client for the next wave.
func (w *waves) enter(c *Client) {
	c.Leave()
	c.wave = w.waiting.Load()
	c.wave.Add(1)
	if w.awaited.Add(-1) == 0 {
		wake.Poke(w.gathered)
	}
}

// Leave notes that the client has gone on.
func (c *Client) Leave() {
	if c.wave != nil {
		c.wave.Add(-1)
		c.wave = nil
	}
}

// join adds a queue to the next wave. Whoever adds the first one must have the wave sent.
func (w *waves) join(q *Queue) (first bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.next = append(w.next, q)
	return len(w.next) == 1
}

// take waits until the next wave is due, and appends its queues to a slice.
func (w *waves) take(queues []*Queue) []*Queue {
	if w.awaited.Load() > 0 {
		w.awaitClients()
	}
	runtime.Gosched() // Clients whose commands have arrived go first, and so cost no further wave.
	w.mu.Lock()
	defer w.mu.Unlock()
	leaving := w.waiting.Swap(new(clientCount))
	w.pacer.Depart(int(leaving.Load()+w.last.Load()), w.now())
	w.last = leaving
	w.awaited.Store(int64(w.pacer.Awaited()))
	w.paced.Store(w.pacer.Awaited() > 0)
	queues = append(queues, w.next...)
	w.next = w.next[:0]
	return queues
}

func (w *waves) awaitClients() {
	w.mu.Lock()
	left := w.pacer.Due() - w.now()
	w.mu.Unlock()
	due := time.NewTimer(time.Duration(left) * time.Microsecond)
	defer due.Stop()
	for w.awaited.Load() > 0 {
		select {
		case <-w.gathered:
		case <-due.C:
			return
		}
	}
}

// hurry lets the next wave leave at once.
func (w *waves) hurry() {
	w.awaited.Store(0)
	wake.Poke(w.gathered)
}

// observe notes a call to another node that began at start.
func (w *waves) observe(gid shard.GID, start int64, a *wave.Answer) {
	now := w.now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pacer.Observe(gid, max(now-start-a.Micros, 0), now)
}

func (w *waves) witnessTimeout() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Duration(w.pacer.WitnessTimeout(w.now())) * time.Microsecond
}

// startWave sends the next wave, except for the message to q's group, which it returns if there is one.
// The caller sends that itself, and so waits for no other group.
func (q *Queue) startWave() (own *message) {
	const usualGroups = 16
	set := q.outbox.set
	messages := make([]*message, 0, usualGroups)
	for _, member := range set.waves.take(make([]*Queue, 0, usualGroups)) {
		if m := member.take(); m != nil {
			messages = append(messages, m)
		}
	}
	// Linearizability depends on all messages being filled before the first leaves. Suppose that the
	// message to B left early, and B told its term in group 1. Group 1 could then elect another leader
	// and acknowledge a write. A GET that began after that write could still get into the message to
	// the old leader, and B's outdated word would confirm the old value.
	set.chooseWitnesses(messages)
	for _, m := range messages {
		if m.source == q && own == nil {
			own = m
		} else {
			set.waveSenders.Go(m)
		}
	}
	return own
}

// sendWaves sends a message of a wave, if any, and the following waves that fall to its sender.
func sendWaves(m *message) {
	for m != nil {
		q := m.source
		if !q.sendInWave(m) {
			return
		}
		m = q.startWave()
	}
}

// runWave sends one wave from a client's goroutine.
func (q *Queue) runWave(by segment.Sender) {
	m := q.startWave()
	if m == nil {
		return
	}
	m.by = by
	if q.sendInWave(m) {
		q.Start()
	}
}

// sendInWave sends a message and ends its flight. What has come meanwhile joins the next wave.
// It says whether the caller must have that wave sent.
func (q *Queue) sendInWave(m *message) bool {
	q.send(m)
	q.waiting.Leave()
	if !q.waiting.Claim(q.outbox.flights(), nil) {
		return false
	}
	return q.outbox.set.waves.join(q)
}
