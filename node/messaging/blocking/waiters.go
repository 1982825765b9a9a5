package blocking

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/node/peers/peercall"
)

// Routes is what this node believes of the cluster; see router.Table.
type Routes interface {
	Config() shard.Config
	Leader(gid shard.GID) (node, client string)
	Changed() <-chan struct{}
}

// manyWaiters is the number of a node's clients for one key from which a woken client gives up
// its turn there; see wakeFor. Fewer are served strictly one after the other.
const manyWaiters = burst / 2

// Waiters holds the blocked clients of this node.
type Waiters struct {
	ctx     context.Context
	net     peercall.Network
	routes  Routes
	maxKeys int
	running sync.WaitGroup // links
	yields  chan struct{}  // a token for each call in flight
	checks  emptyChecks
	lastID  atomic.Uint64 // of tickets

	mu      sync.Mutex
	tickets map[uint64]*ticket
	waiting map[kv.Key]int // tickets
	links   map[shard.GID]*link
}

// waiter is a blocked client.
type waiter struct {
	since   time.Time
	woken   chan struct{} // capacity 1
	tickets []*ticket
	takes   int  // see change
	popping bool // it was woken, and has not registered again
}

// ticket is a waiter's place in the queue of one key.
type ticket struct {
	id     uint64
	waiter *waiter
	cond   condition.Condition
	links  []*link

	withdrawn bool // from the registries, while its waiter pops
}

// update has the ticket's present state sent to its registries.
func (t *ticket) update() {
	for _, l := range t.links {
		l.mark(t.id)
	}
}

// NewWaiters returns a Waiters that works until ctx ends. Its clients may wait for maxKeys keys
// together. The caller must call Run.
func NewWaiters(ctx context.Context, net peercall.Network, routes Routes, maxKeys int) *Waiters {
	ws := &Waiters{ctx: ctx, net: net, routes: routes, maxKeys: maxKeys, tickets: map[uint64]*ticket{}, links: map[shard.GID]*link{}}
	ws.waiting = map[kv.Key]int{}
	ws.yields = make(chan struct{}, maxYields)
	notifyCall.Handle(net, ws.serveNotices)
	return ws
}

// Run follows changes of owners and leaders. It returns when all work has ended.
func (ws *Waiters) Run() {
	defer ws.running.Wait()
	for stopped := false; !stopped; {
		changed := ws.routes.Changed()
		ws.mu.Lock()
		stopped = ws.ctx.Err() != nil // under the lock, so that no link starts later
		for _, t := range ws.tickets {
			ws.attach(t, ws.owner(t.cond))
		}
		for _, l := range ws.links {
			wake.Poke(l.work)
		}
		ws.mu.Unlock()
		select {
		case <-changed:
		case <-ws.ctx.Done():
		}
	}
}

func (ws *Waiters) owner(c condition.Condition) shard.GID {
	config := ws.routes.Config()
	if len(config.Owners) == 0 {
		return 0
	}
	return config.Owners[config.Map().Of([]byte(c.Key.Name))]
}

// arrival is a client's place among the others.
type arrival struct {
	since   time.Time
	firstID uint64 // of its tickets
}

// arrive reserves the IDs of up to n tickets, so that IDs rise in the order of the commands.
func (ws *Waiters) arrive(n int) arrival {
	last := ws.lastID.Add(uint64(n))
	return arrival{since: time.Now(), firstID: last - uint64(n) + 1}
}

// maxWideKeys is maxKeys for a command of more than kv.MaxKeys, so that a few leave room for the others.
func (ws *Waiters) maxWideKeys() int { return ws.maxKeys / 5 * 4 }

// add registers a client. It returns nil if that would pass maxKeys or maxWideKeys.
func (ws *Waiters) add(conds []condition.Condition, at arrival, takes int) *waiter {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if total := len(ws.tickets) + len(conds); total > ws.maxKeys || total > ws.maxWideKeys() && len(conds) > kv.MaxKeys {
		return nil
	}
	w := &waiter{since: at.since, takes: takes, woken: make(chan struct{}, 1)}
	for i, cond := range conds {
		ws.waiting[cond.Key]++
		t := &ticket{id: at.firstID + uint64(i), waiter: w, cond: cond}
		ws.tickets[t.id], w.tickets = t, append(w.tickets, t)
		ws.attach(t, ws.owner(t.cond))
	}
	return w
}

// attach registers a ticket at one more group. The caller holds ws.mu.
func (ws *Waiters) attach(t *ticket, gid shard.GID) {
	l := ws.links[gid]
	if gid == 0 || slices.Contains(t.links, l) || ws.ctx.Err() != nil {
		return
	}
	if l == nil {
		l = newLink(ws, gid)
		ws.links[gid] = l
		ws.running.Go(l.run)
	}
	l.tickets[t.id], t.links = t, append(t.links, l)
	l.mark(t.id)
}

// rearm registers a client again that was woken and found nothing.
func (ws *Waiters) rearm(w *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.popping = false
	for _, t := range w.tickets {
		t.withdrawn = false
		t.update()
	}
}

func (ws *Waiters) remove(w *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, t := range w.tickets {
		delete(ws.tickets, t.id)
		for _, l := range t.links {
			delete(l.tickets, t.id)
		}
		if !t.withdrawn {
			t.update()
		}
		ws.waiting[t.cond.Key]--
		if ws.waiting[t.cond.Key] == 0 {
			delete(ws.waiting, t.cond.Key)
		}
	}
}

func (ws *Waiters) serveNotices(_ context.Context, from string, req []byte) (peercall.None, error) {
	gid, notices, err := readNotices(req)
	if err != nil {
		return peercall.None{}, err
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	l := ws.links[gid]
	if l == nil || l.node != from {
		return peercall.None{}, errOutOfSync
	}
	for _, n := range notices {
		switch t := l.tickets[n.id]; {
		case t == nil: // its removal is on the way
		case n.ask != 0:
			ws.attach(t, n.ask)
		default:
			ws.wakeFor(t)
		}
	}
	return peercall.None{}, nil
}

// wakeFor wakes the waiter of a ticket, and withdraws its other tickets. The oldest worker of many
// queues is the first in all of them, so they would otherwise wait for one pop after the other.
func (ws *Waiters) wakeFor(woken *ticket) {
	w := woken.waiter
	if w.popping {
		return
	}
	w.popping = true
	wake.Poke(w.woken)
	for _, t := range w.tickets {
		if t != woken && ws.waiting[t.cond.Key] >= manyWaiters {
			t.withdrawn = true
			t.update()
		}
	}
}
