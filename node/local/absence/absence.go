// Package absence keeps a node that was away from running what has waited for it meanwhile. The
// clients of a node that is paused or unplugged repeat their commands at another one. When it
// returns, the old copies are still in its sockets and queues, or TCP sends them again.
//
//   - A node is absent once it has not run for awayAfter, or has heard no other node for silentAfter.
//     From then on it sends nothing to a group that has other voters. A wait for a processor counts as neither.
//   - When it reaches other nodes again, it asks whether they have gone on without it. If one has, it
//     closes the connections of its clients before it sends anything.
//   - If none has, the clients had nowhere else to go, and are served.
package absence

import (
	"context"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/node/peers/peercall"
)

const (
	tickEvery = 250 * time.Millisecond
	awayAfter = 2 * time.Second // No sentinel or load balancer replaces a paused node sooner.
	// HAProxy gives up sooner on a host that takes no packets.
	silentAfter = 1500 * time.Millisecond

	// A node has gone on without another if it was in contact with any for so much of that one's absence.
	wentOnFor = 1250 * time.Millisecond
	// A time without contact is remembered as a gap from this length on. While followers wait for
	// an election, they hear each other only about once a second.
	shortestGap = 1500 * time.Millisecond
	maxGaps     = 8

	askTimeout = time.Second
	// After so many rounds in which it hears nodes but gets no answer, a node assumes the worst.
	maxUnanswered = 3
	// A connection that is so young when the node returns has not been given up, and is kept.
	youngConnection = 250 * time.Millisecond
)

// wentOnCall has the milliseconds for which the caller has been absent.
var wentOnCall = peercall.New(transport.KindWentOn, peercall.Uvarint, peercall.Bool)

// Config connects a Monitor to its node. No function but Ping may block.
type Config struct {
	Net peercall.Network
	// Heard says whether anything has come from another node since the last call.
	Heard func() bool
	// Others returns the ids of some nodes to ask.
	Others func() []string
	// Ping waits for any answer of a node.
	Ping func(ctx context.Context, node string) error
	// Alone says whether this node is the only voter of every group, so that no other can replace it.
	Alone func() bool
	// Replaced ends the work of the connections that were established before a time.
	Replaced func(before time.Time)
}

// Monitor notices the absences of its node.
type Monitor struct {
	cfg     Config
	yield   func()    // runtime.Gosched, except in tests
	started time.Time // The durations below count from here.

	awakeUntil atomic.Int64 // Without another sign of life, the node counts as paused from then on.
	ticked     wake.Signal
	absent     atomic.Bool
	replacedAt atomic.Pointer[time.Time]

	mu      sync.Mutex
	contact time.Duration // the last tick in contact with another node
	gaps    []gap         // the latest ones
}

// gap is a time without contact.
type gap struct{ from, to time.Duration }

// New returns a Monitor that answers other nodes. Its own node counts as present unless Run is at work.
func New(c Config) *Monitor {
	m := &Monitor{cfg: c, yield: runtime.Gosched, started: time.Now()}
	m.awakeUntil.Store(math.MaxInt64)
	m.replacedAt.Store(new(time.Time))
	wentOnCall.Handle(c.Net, func(_ context.Context, _ string, ms uint64) (bool, error) {
		return m.inContactWithin(time.Duration(ms)*time.Millisecond) >= wentOnFor, nil
	})
	return m
}

func (m *Monitor) now() time.Duration { return time.Since(m.started) }

// awake reads the clock, since after a pause any goroutine may run before that of Run. On a busy
// node Run may be late too, so each call is also a sign of life.
func (m *Monitor) awake() bool {
	now, until := m.now(), time.Duration(m.awakeUntil.Load())
	if now < until && until < now+awayAfter-tickEvery/2 { // Storing each time would make the cores contend.
		m.awakeUntil.CompareAndSwap(int64(until), int64(now+awayAfter))
	}
	return now < until
}

// Present says whether the node may send its clients' commands.
func (m *Monitor) Present() bool { return m.awake() && !m.absent.Load() }

// Outdated says whether a connection is from before the node was last replaced. After a pause it
// waits until the other nodes have been asked once, or ctx ends.
func (m *Monitor) Outdated(ctx context.Context, established time.Time) bool {
	for !m.awake() && ctx.Err() == nil {
		if next := m.ticked.Next(); !m.awake() {
			wake.Await(ctx, next, askTimeout)
		}
	}
	return established.Before(*m.replacedAt.Load())
}

// Run watches the node until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.stayAwake(math.MaxInt64)
	var silence time.Duration // It does not count short pauses, in which nothing can be heard.
	joined := false
	var queueing atomic.Bool
	var probes sync.WaitGroup
	defer probes.Wait()
	for m.stayAwake(m.now() + awayAfter); wake.Sleep(ctx, wake.Together(tickEvery)); {
		now := m.now()
		heard := m.cfg.Heard()
		alone := m.cfg.Alone()
		joined = joined || heard || alone
		// What has arrived is heard only when its reader gets a processor. So a tick counts as silent
		// only if a goroutine that queued behind the readers has run since the last one.
		if !queueing.Swap(true) {
			silence += tickEvery
			probes.Go(func() {
				m.yield()
				queueing.Store(false)
			})
		}
		if heard || alone || !joined {
			silence = 0
		}
		if silence == silentAfter-tickEvery {
			probes.Go(func() { m.pingOthers(ctx) })
		}
		if paused := !m.awake(); joined && (paused || silence >= silentAfter) {
			now = m.awaitReturn(ctx)
			silence = 0
			heard = true
		}
		if heard {
			m.noteContact(now)
		}
		m.stayAwake(max(now+awayAfter, time.Duration(m.awakeUntil.Load())))
	}
}

// pingOthers gives Heard something to hear. An idle gateway may talk to only one node, which may be the one that has stalled.
func (m *Monitor) pingOthers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	peercall.Gather(ctx, m.cfg.Others(), func(ctx context.Context, node string) (peercall.None, error) {
		return peercall.None{}, m.cfg.Ping(ctx, node)
	})
}

func (m *Monitor) stayAwake(until time.Duration) {
	m.awakeUntil.Store(int64(until))
	m.ticked.Wake()
}

// awaitReturn lasts until the node knows whether it was replaced, and returns when its absence ended.
func (m *Monitor) awaitReturn(ctx context.Context) (end time.Duration) {
	m.absent.Store(true)
	defer m.absent.Store(false)
	for unanswered := 0; ; {
		end = m.now()
		if m.cfg.Alone() {
			return end
		}
		replaced, answered := m.ask(ctx, end-m.lastContact())
		if !answered && m.cfg.Heard() {
			unanswered++
		}
		cannotKnow := unanswered >= maxUnanswered
		if replaced || cannotKnow {
			before := m.started.Add(end - youngConnection)
			m.replacedAt.Store(&before)
			m.cfg.Replaced(before)
		}
		if answered || cannotKnow {
			return end
		}
		m.stayAwake(m.now() + awayAfter) // Commands that need no group are answered meanwhile.
		if !wake.Sleep(ctx, wake.Together(tickEvery)) {
			return end
		}
	}
}

// ask says whether another node has gone on during an absence that ends now, and whether any has answered.
func (m *Monitor) ask(ctx context.Context, absence time.Duration) (replaced, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := peercall.Gather(ctx, m.cfg.Others(), func(ctx context.Context, node string) (bool, error) {
		wentOn, err := wentOnCall.Ask(ctx, m.cfg.Net, node, uint64(absence.Milliseconds()))
		if wentOn {
			cancel() // One is enough.
		}
		return wentOn, err
	})
	for _, wentOn := range answers {
		replaced = replaced || wentOn
	}
	return replaced, len(answers) > 0
}

func (m *Monitor) lastContact() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.contact
}

func (m *Monitor) noteContact(now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now-m.contact >= shortestGap {
		m.gaps = append(m.gaps, gap{m.contact, now})
		m.gaps = m.gaps[max(len(m.gaps)-maxGaps, 0):]
	}
	m.contact = now
}

// inContactWithin returns for how much of a time that ends now this node was in contact with others.
func (m *Monitor) inContactWithin(last time.Duration) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	from := max(m.now()-last, 0)
	total := m.contact - from
	for _, g := range m.gaps {
		total -= max(g.to-max(g.from, from), 0)
	}
	return total
}
