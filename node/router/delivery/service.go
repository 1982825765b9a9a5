package delivery

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/router/overload"
)

// A message of a Service has so many requests and bytes at most; a larger request travels alone.
const (
	messageRequests = 256
	messageBytes    = 1 << 20
)

// Request is something for the leader of a shard.
type Request[Q any] struct {
	Body    Q
	Shard   shard.ID
	Group   shard.GID // if set, it is asked in the place of the group that serves the shard
	Size    int
	Alone   bool     // it may take long, so it has a call to itself, which ends with its context
	Once    bool     // it is not tried again after a refusal or a failure
	Writes  bool     // its deadline bounds the time in which its message may be executed; see expiry
	Caches  kv.DBSet // in which it may wait for eviction; it shares messages only with its like
	InDoubt bool     // set by the Service once a copy may have been executed

	Class overload.Class // of its messages, unless it is Alone
}

// Outcome is what became of a Request.
type Outcome[A any] struct {
	Answer  A
	Final   bool      // there is an Answer, and the Protocol has accepted it
	InDoubt bool      // a copy without an answer may have been executed, or may still be
	Why     Reason    // of the last refusal
	At      time.Time // of the Answer
}

// Protocol is one kind of request.
type Protocol[Q, A any] interface {
	// Send delivers requests to a node once. It may answer only the first ones.
	Send(ctx context.Context, node string, gid shard.GID, requests []Request[Q]) ([]A, error)
	// Judge says whether an answer is final, and what it means if it is a refusal.
	Judge(r Request[Q], from shard.GID, answer A) (why Reason, final bool)
}

// Service delivers the requests of one Protocol, in no order. Those for one group share messages.
type Service[Q, A any] struct {
	d        *Dispatcher
	protocol Protocol[Q, A]
	queues   sync.Map // queueKey -> *serviceQueue[Q, A]
}

type queueKey struct {
	gid    shard.GID
	caches kv.DBSet
}

// NewService returns a Service that works until d is closed.
func NewService[Q, A any](d *Dispatcher, p Protocol[Q, A]) *Service[Q, A] {
	return &Service[Q, A]{d: d, protocol: p}
}

// Deliver tries requests side by side, until each has its outcome or ctx ends. Nothing is sent
// after that.
func (s *Service[Q, A]) Deliver(ctx context.Context, requests ...Request[Q]) []Outcome[A] {
	list := make([]pending[Q, A], len(requests))
	var queues []Kicker
	now := time.Now()
	for i := range list {
		list[i] = pending[Q, A]{s: s, ctx: ctx, request: requests[i], queuedAt: now, done: make(chan struct{})}
		if len(list) == 1 && s.sendLocally(&list[i]) {
			break
		}
		if queue := list[i].Route(); queue != nil && !slices.Contains(queues, queue) {
			queues = append(queues, queue)
		}
	}
	for _, queue := range queues {
		queue.Kick()
	}
	outcomes := make([]Outcome[A], len(list))
	for i := range list {
		outcomes[i] = list[i].wait()
	}
	return outcomes
}

// sendLocally makes a request's first attempt in the caller's goroutine, if this node leads its group.
// There is no message to share then, so a sender would only add two hand-overs.
func (s *Service[Q, A]) sendLocally(p *pending[Q, A]) bool {
	gid := p.group()
	if gid == 0 || p.request.Alone || !s.d.Leads(gid) {
		return false
	}
	q := s.queue(queueKey{gid, p.request.Caches})
	if !q.Bypass(LocalFlights) {
		return false
	}
	flight := q.Depart(p.request.Size)
	s.send(gid, []*pending[Q, A]{p}, true)
	q.Arrive(flight, false)
	q.Leave()
	q.Kick() // others may have waited for the window
	return true
}

func (s *Service[Q, A]) queue(key queueKey) *serviceQueue[Q, A] {
	v, ok := s.queues.Load(key)
	if !ok {
		v, _ = s.queues.LoadOrStore(key, &serviceQueue[Q, A]{s: s, gid: key.gid})
	}
	return v.(*serviceQueue[Q, A])
}

// pending is a request on its way.
type pending[Q, A any] struct {
	s        *Service[Q, A]
	ctx      context.Context
	request  Request[Q]
	queuedAt time.Time
	attempts int
	done     chan struct{} // closed when no attempt follows

	mu      sync.Mutex
	flying  bool
	outcome Outcome[A]
}

func (p *pending[Q, A]) group() shard.GID {
	if p.request.Group != 0 {
		return p.request.Group
	}
	return p.s.d.Serving(p.request.Shard)
}

// Route implements Item.
func (p *pending[Q, A]) Route() Kicker {
	s, gid := p.s, p.group()
	switch {
	case p.ctx.Err() != nil:
	case gid == 0:
		p.settle(Outcome[A]{Why: Reason{Cause: NoOwner, Shard: p.request.Shard}})
	case p.request.Alone:
		s.d.senders.Go(func() { s.send(gid, []*pending[Q, A]{p}, true) })
	default:
		queue := s.queue(queueKey{gid, p.request.Caches})
		queue.Put(p)
		return queue
	}
	return nil
}

// depart says whether the request is still wanted. wait sees either that it flies, or it never will.
func (p *pending[Q, A]) depart() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil || p.s.d.ctx.Err() != nil {
		return false
	}
	p.flying, p.request.InDoubt = true, p.outcome.InDoubt
	return true
}

// land notes the outcome of an attempt.
func (p *pending[Q, A]) land(out Outcome[A]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	out.InDoubt = out.InDoubt || p.outcome.InDoubt
	p.flying, p.outcome = false, out
}

// settle ends the request, or has it tried again.
func (p *pending[Q, A]) settle(out Outcome[A]) {
	p.land(out)
	if out.Final || p.request.Once {
		close(p.done)
		return
	}
	p.attempts++
	p.s.d.Retry(p, p.attempts)
}

func (p *pending[Q, A]) wait() Outcome[A] {
	d := p.s.d
	select {
	case <-p.done:
	case <-p.ctx.Done():
	case <-d.ctx.Done():
	}
	p.mu.Lock()
	out := p.outcome
	out.InDoubt = out.InDoubt || p.flying
	p.mu.Unlock()
	switch {
	case out.Final:
	case d.ctx.Err() != nil:
		out.Why = Reason{Cause: Closing}
	default:
		out.Why = d.Explain(out.Why, p.request.Shard)
	}
	return out
}

// send sends one message. If the answer has no room for all requests, it sends the rest again. With alone, the
// message has one request, and ends with that request's context.
func (s *Service[Q, A]) send(gid shard.GID, list []*pending[Q, A], alone bool) {
	for {
		list = slices.DeleteFunc(list, func(p *pending[Q, A]) bool { return !p.depart() })
		if len(list) == 0 {
			return
		}
		answers, failure := s.call(gid, list, alone)
		now := time.Now()
		for i, p := range list {
			switch {
			case failure != nil:
				p.settle(Outcome[A]{InDoubt: failure.InDoubt, Why: failure.Why})
			case i < len(answers):
				why, final := s.protocol.Judge(p.request, gid, answers[i])
				p.settle(Outcome[A]{Answer: answers[i], Final: final, Why: why, At: now})
			default:
				p.land(Outcome[A]{InDoubt: true})
			}
		}
		if failure != nil {
			return
		}
		list = list[len(answers):]
	}
}

func (s *Service[Q, A]) call(gid shard.GID, list []*pending[Q, A], alone bool) ([]A, *Failure) {
	requests := make([]Request[Q], len(list))
	m := Message{Group: gid, Len: len(list), Expiry: s.expiry(list)}
	for i, p := range list {
		requests[i] = p.request
		if p.attempts == 0 {
			m.QueuedAt = transport.Earlier(m.QueuedAt, p.queuedAt)
		}
	}
	if !requests[0].Alone {
		m.Class = requests[0].Class
	}
	return Call(s.d, m, func(i int) shard.ID { return requests[i].Shard },
		func(ctx context.Context, node string) ([]A, error) {
			if !alone {
				return s.protocol.Send(ctx, node, gid, requests)
			}
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(list[0].ctx, cancel)()
			answers, err := s.protocol.Send(ctx, node, gid, requests)
			if err != nil && list[0].ctx.Err() != nil {
				err = errAbandoned
			}
			return answers, err
		})
}

// expiry returns when the receiver must drop a message: at the earliest deadline of its writes, but no sooner
// than an eighth of the timeout from now. Otherwise, under overload, every message would expire with its
// oldest request. A write that is executed in that extra time has got -TIMEOUT.
func (s *Service[Q, A]) expiry(list []*pending[Q, A]) time.Time {
	var first, last time.Time
	for _, p := range list {
		deadline, _ := p.ctx.Deadline()
		if p.request.Writes {
			first = transport.Earlier(first, deadline)
		}
		if deadline.After(last) {
			last = deadline
		}
	}
	soon := time.Now().Add(s.d.timeout / 8)
	if first.IsZero() || first.After(soon) {
		return first
	}
	return transport.Earlier(soon, last)
}

// serviceQueue is the queue of a Service to one group.
type serviceQueue[Q, A any] struct {
	SendQueue[*pending[Q, A]]
	s   *Service[Q, A]
	gid shard.GID
}

// Kick implements Kicker.
func (q *serviceQueue[Q, A]) Kick() {
	d, limit := q.s.d, RemoteFlights
	if d.Leads(q.gid) {
		limit = LocalFlights
	}
	if q.Claim(limit, nil) {
		d.senders.Go(q.drain)
	}
}

// drain sends messages until the queue is empty.
func (q *serviceQueue[Q, A]) drain() {
	for {
		runtime.Gosched() // requests that are about to be made then cost no message of their own
		list := q.Take(nil, messageRequests)
		if len(list) == 0 {
			return
		}
		n, size := 1, list[0].request.Size
		for ; n < len(list) && size+list[n].request.Size <= messageBytes; n++ {
			size += list[n].request.Size
		}
		q.PutBack(list[n:])
		flight := q.Depart(size)
		q.Kick() // what had no room does not wait for the answer
		q.s.send(q.gid, list[:n], false)
		q.Arrive(flight, false)
	}
}
