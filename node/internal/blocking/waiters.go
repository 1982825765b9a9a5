package blocking

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/internal/wake"
	"shardkv/node/internal/peercall"
)

// Routes is what this node believes of the cluster; see router.Table.
type Routes interface {
	Config() shard.Config
	Leader(gid shard.GID) (node, client string)
	Changed() <-chan struct{}
}

// Waiters holds the blocked clients of this node.
type Waiters struct {
	ctx     context.Context
	net     peercall.Network
	routes  Routes
	running sync.WaitGroup // links
	yields  chan struct{}  // a token for each call in flight

	mu      sync.Mutex
	lastID  uint64
	tickets map[uint64]*ticket
	links   map[shard.GID]*link
}

// waiter is a blocked client.
type waiter struct {
	since   time.Time
	woken   chan struct{} // capacity 1
	tickets []*ticket
}

// ticket is a waiter's place in the queue of one key.
type ticket struct {
	id     uint64
	waiter *waiter
	cond   condition.Condition
	links  []*link
}

// NewWaiters returns a Waiters that works until ctx ends. The caller must call Run.
func NewWaiters(ctx context.Context, net peercall.Network, routes Routes) *Waiters {
	ws := &Waiters{ctx: ctx, net: net, routes: routes, tickets: map[uint64]*ticket{}, links: map[shard.GID]*link{}}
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
	owners := ws.routes.Config().Owners
	if len(owners) == 0 {
		return 0
	}
	return owners[shard.Of([]byte(c.Key.Name), len(owners))]
}

// add registers a client. It returns nil if that would pass MaxKeys or maxWideKeys.
func (ws *Waiters) add(conds []condition.Condition, since time.Time) *waiter {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if total := len(ws.tickets) + len(conds); total > MaxKeys || total > maxWideKeys && len(conds) > kv.MaxKeys {
		return nil
	}
	w := &waiter{since: since, woken: make(chan struct{}, 1)}
	for _, cond := range conds {
		ws.lastID++
		t := &ticket{id: ws.lastID, waiter: w, cond: cond}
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
	select {
	case <-w.woken: // the registry repeats it if it still holds
	default:
	}
	for _, t := range w.tickets {
		for _, l := range t.links {
			l.mark(t.id)
		}
	}
}

func (ws *Waiters) remove(w *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, t := range w.tickets {
		delete(ws.tickets, t.id)
		for _, l := range t.links {
			delete(l.tickets, t.id)
			l.mark(t.id)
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
			wake.Poke(t.waiter.woken)
		}
	}
	return peercall.None{}, nil
}
