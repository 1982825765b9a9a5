package blocking

import (
	"cmp"
	"context"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/node/peers/peercall"
)

// Evaluator is group.Group.Available for this node's replica of a group.
type Evaluator func(shard.GID, condition.Condition) (elements int, ask shard.GID, err error)

// Registry queues the clients of all nodes that wait for keys of this node's replicas.
type Registry struct {
	net      peercall.Network
	evaluate Evaluator
	work     chan struct{} // capacity 1: dirty has grown

	mu       sync.Mutex // never held during I/O, since replicas take it while they apply
	sessions map[sessionKey]*session
	queues   map[keyHash]map[condition.Condition]*queue
	dirty    map[*queue]bool
}

type sessionKey struct {
	node string
	gid  shard.GID
}

// session holds the tickets of one node at one group.
type session struct {
	sessionKey
	seq     uint64
	renewed time.Time
	entries map[uint64]*entry
}

// NewRegistry returns a registry that accepts tickets. Run wakes them.
func NewRegistry(net peercall.Network, evaluate Evaluator) *Registry {
	r := &Registry{
		net: net, evaluate: evaluate, work: make(chan struct{}, 1),
		sessions: map[sessionKey]*session{}, queues: map[keyHash]map[condition.Condition]*queue{}, dirty: map[*queue]bool{},
	}
	updateCall.Handle(net, r.serveUpdate)
	yieldCall.Handle(net, r.serveYield)
	return r
}

// Signal is group.Config.Signal for the replica of a group.
func (r *Registry) Signal(gid shard.GID, hashes []uint64, moved bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, hash := range hashes {
		r.markKey(keyHash{gid, hash})
	}
	if moved {
		r.markAll()
	}
}

// Awaited is group.Config.Awaited for the replica of a group.
func (r *Registry) Awaited(gid shard.GID, hash uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queues[keyHash{gid, hash}]) > 0
}

func (r *Registry) markAll() {
	for key := range r.queues {
		r.markKey(key)
	}
}

func (r *Registry) markKey(key keyHash) {
	for _, q := range r.queues[key] {
		r.mark(q)
	}
}

func (r *Registry) mark(q *queue) {
	r.dirty[q] = true
	wake.Poke(r.work)
}

func (r *Registry) serveUpdate(_ context.Context, from string, req []byte) (peercall.None, error) {
	u, err := readUpdate(req)
	if err != nil {
		return peercall.None{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	key := sessionKey{from, u.gid}
	s := r.sessions[key]
	if u.reset {
		r.drop(s)
		s = &session{sessionKey: key, entries: map[uint64]*entry{}}
		r.sessions[key] = s
	} else if s == nil || u.seq != s.seq+1 {
		return peercall.None{}, errOutOfSync
	}
	s.seq, s.renewed = u.seq, time.Now()
	for _, c := range u.changes {
		switch e := s.entries[c.id]; {
		case e != nil && c.removed:
			r.remove(e)
		case e != nil: // it found nothing, and keeps its place
			e.queue.endTurn(e)
			r.mark(e.queue)
		case !c.removed:
			r.add(s, c)
		}
	}
	return peercall.None{}, nil
}

func (r *Registry) add(s *session, c change) {
	key := keyHash{s.gid, kv.Hash48([]byte(c.cond.Key.Name))}
	if r.queues[key] == nil {
		r.queues[key] = map[condition.Condition]*queue{}
	}
	q := r.queues[key][c.cond]
	if q == nil {
		q = &queue{key: key, cond: c.cond}
		r.queues[key][c.cond] = q
	}
	s.entries[c.id] = &entry{id: c.id, session: s, queue: q, since: s.renewed.Add(-c.age), takes: cmp.Or(c.takes, c.cond.DefaultTakes())}
	q.insert(s.entries[c.id])
	r.mark(q)
}

func (r *Registry) remove(e *entry) {
	q := e.queue
	delete(e.session.entries, e.id)
	if q.remove(e); len(q.entries) > 0 {
		r.mark(q)
		return
	}
	q.served.Wake()
	delete(r.dirty, q)
	if delete(r.queues[q.key], q.cond); len(r.queues[q.key]) == 0 {
		delete(r.queues, q.key)
	}
}

// drop ends a session, unless it is nil or has ended.
func (r *Registry) drop(s *session) {
	if s == nil || r.sessions[s.sessionKey] != s {
		return
	}
	delete(r.sessions, s.sessionKey)
	for _, e := range s.entries {
		r.remove(e)
	}
}

// Run wakes clients until ctx ends.
func (r *Registry) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	expiry, sweep := time.After(wake.Together(turnTimeout)), time.After(wake.Together(sweepEvery))
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.work:
			for s, notices := range r.evaluateDirty() {
				calls.Go(func() { r.notify(ctx, s, notices) })
			}
		case <-expiry:
			r.expire()
			expiry = time.After(wake.Together(turnTimeout))
		case <-sweep:
			r.mu.Lock()
			r.markAll()
			r.mu.Unlock()
			sweep = time.After(wake.Together(sweepEvery))
		}
	}
}

func (r *Registry) evaluateDirty() map[*session][]notice {
	r.mu.Lock()
	defer r.mu.Unlock()
	dirty, out := r.dirty, map[*session][]notice{}
	r.dirty = map[*queue]bool{}
	for q := range dirty {
		busy := q.woken
		r.mu.Unlock()
		available, ask, err := r.evaluate(q.key.gid, q.cond)
		r.mu.Lock()
		if available <= 0 || ask != 0 || err != nil {
			q.served.Wake()
		}
		switch {
		case err != nil: // the replica is down: its tickets go to the next leader
		case ask != 0:
			q.redirect(ask, out)
		default:
			q.wake(available, busy, out)
		}
	}
	return out
}

func (r *Registry) notify(ctx context.Context, s *session, notices []notice) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := notifyCall.Ask(ctx, r.net, s.node, encodeNotices(s.gid, notices)); err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.drop(s)
	}
}

// expire ends leases and turns. A woken client that still waits registers again by itself.
func (r *Registry) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.sessions {
		if time.Since(s.renewed) > leaseTime {
			r.drop(s)
		}
		for _, e := range s.entries {
			if !e.wokenAt.IsZero() && time.Since(e.wokenAt) > turnTimeout {
				r.remove(e)
			}
		}
	}
}
