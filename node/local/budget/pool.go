package budget

import (
	"sync"
	"time"
)

// Sizes up to which a lease goes ahead of larger ones, in bytes: always, and while a patient one
// overdraws, which may take much longer than others can wait.
const (
	smallLease  = 128 << 10
	mediumLease = 8 << 20
)

// Pool is the memory of one stage.
type Pool struct {
	name      string // its key under [memory]
	limit     int64
	most      int64   // that one lease may ask for; 0 = no limit
	exceeded  Refusal // of more than that
	allowance int64

	mu        sync.Mutex
	used      int64
	large     int64               // the part of used that large leases hold
	holders   map[*Lease]struct{} // those that are counted and have a client
	overdrawn *Lease              // grows outside the limit
	tickets   uint64
	waiters   waiters
	short     bool        // a TryKeep has failed since the last sweep
	sweeper   *time.Timer // runs while there are waiters, or the pool is short
	waits     int64
	refusals  int64
}

// NewPool returns a pool of so many bytes. name is its key under [memory].
func NewPool(name string, limit int64) *Pool {
	return &Pool{name: name, limit: limit, exceeded: exceeds(name, limit), allowance: Allowance, holders: map[*Lease]struct{}{}}
}

// Stats is the state of a pool.
type Stats struct{ Limit, Used, Waiting, Waits, Refusals int64 }

// Stats returns the present state.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Stats{p.limit, p.used, int64(p.waiters.len()), p.waits, p.refusals}
}

// change runs f under the lock, serves the waiters, and evicts the leases that f returns.
func (p *Pool) change(f func() []*Lease) {
	p.mu.Lock()
	victims := f()
	p.serve()
	p.mu.Unlock()
	for _, l := range victims {
		l.client.Evict()
	}
}

// request grants n bytes, refuses them, or returns the caller's place in the queue.
func (p *Pool) request(l *Lease, n int64, patient bool) (*waiter, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.patient = patient
	switch {
	case l.evicted:
		return nil, p.overloaded()
	case p.tooLarge(l, n):
		p.refusals++
		return nil, p.exceeded
	case p.admits(l, n):
		p.add(l, n)
		return nil, nil
	}
	p.stamp(l)
	w := &waiter{lease: l, bytes: n, small: l.Held()+n <= smallLease, done: make(chan struct{}), observer: l.observer}
	p.waiters.add(w)
	if p.serve(); w.granted {
		return nil, nil
	}
	p.waits++
	p.startSweeper()
	return w, nil
}

// tryAdd grants n bytes if that needs no place in the queue.
func (p *Pool) tryAdd(l *Lease, n int64) bool {
	if p.tooLarge(l, n) || !p.admits(l, n) {
		return false
	}
	p.add(l, n)
	return true
}

// withdraw ends a wait, and returns nil if it was granted.
func (p *Pool) withdraw(w *waiter) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.granted {
		return nil
	}
	p.waiters.remove(w)
	p.refusals++
	p.add(w.lease, 0)
	p.serve()
	return p.overloaded()
}

func (p *Pool) tooLarge(l *Lease, n int64) bool { return p.most > 0 && l.Held()+n > p.most }

// shared returns the bytes that count towards the limit.
func (p *Pool) shared() int64 {
	if p.overdrawn == nil {
		return p.used
	}
	return p.used - p.overdrawn.counted
}

func (p *Pool) largeLimit() int64 { return LargeShare(p.limit) }

func (p *Pool) smallLimit() int64 { return p.limit / 8 * 7 }

// largePart returns how much of a lease's counted bytes belongs to Pool.large.
func (p *Pool) largePart(counted int64) int64 {
	if counted+p.allowance <= smallLease {
		return 0
	}
	return counted
}

// reserved returns what large leases lack of the eighth that is theirs while they wait. Every lease
// begins small, so under a flood of large requests the newcomers would otherwise fill the pool,
// and only the overdrawn one would run.
func (p *Pool) reserved() int64 {
	if w := p.waiters.oldest(); w == nil || w.small {
		return 0
	}
	held := p.large
	if p.overdrawn != nil {
		held -= p.largePart(p.overdrawn.counted)
	}
	return max(p.limit/8-held, 0)
}

// fitsOldest says whether there is room for the oldest waiter.
func (p *Pool) fitsOldest(w *waiter) bool {
	total := p.shared() + w.bytes
	return total <= p.largeLimit() || total <= p.smallLimit() && w.bytes <= p.reserved()
}

// fitsAhead says whether there is room for a lease that goes ahead of the large ones.
func (p *Pool) fitsAhead(n int64) bool { return p.shared()+n <= p.smallLimit()-p.reserved() }

// admits says whether a lease may grow without joining the queue.
func (p *Pool) admits(l *Lease, n int64) bool {
	ahead := int64(smallLease)
	if p.overdrawn != nil && p.overdrawn.patient && !l.patient {
		ahead = mediumLease
	}
	switch {
	case l.evicted:
		return false
	case l == p.overdrawn:
		return true
	case l.Held()+n <= ahead && p.fitsAhead(n) && len(p.waiters.small) == 0:
		return true
	}
	first := p.waiters.oldest()
	oldest := first == nil || l.ticket != 0 && l.ticket <= first.lease.ticket
	return oldest && p.shared()+n <= p.largeLimit()
}

// serve grants what the oldest waiters ask for, up to the first that must go on waiting.
func (p *Pool) serve() {
	for p.waiters.len() > 0 {
		w := p.waiters.oldest()
		if w.lease != p.overdrawn && !p.fitsOldest(w) {
			if p.overdrawn != nil || p.used-w.lease.counted > p.limit {
				p.serveSmall()
				return
			}
			p.overdrawn = w.lease
		}
		p.grant(w)
	}
}

// serveSmall grants what small leases wait for, in order, ahead of large ones.
func (p *Pool) serveSmall() {
	for len(p.waiters.small) > 0 && p.fitsAhead(p.waiters.small[0].bytes) {
		p.grant(p.waiters.small[0])
	}
}

func (p *Pool) grant(w *waiter) {
	p.waiters.remove(w)
	p.add(w.lease, w.bytes)
	w.granted = true
	close(w.done)
}

// add changes a lease by n bytes.
func (p *Pool) add(l *Lease, n int64) {
	counted := max(l.held.Add(n)-p.allowance, 0)
	if l.evicted {
		counted = 0
	}
	switch {
	case counted == 0:
		delete(p.holders, l)
		l.patient = l.patient && n >= 0
		p.requeue(l)
	case l.counted == 0 && l.client != nil:
		p.holders[l] = struct{}{}
	}
	if counted > 0 {
		p.stamp(l)
	}
	p.used += counted - l.counted
	p.large += p.largePart(counted) - p.largePart(l.counted)
	l.counted = counted
}

func (p *Pool) stamp(l *Lease) {
	if l.ticket == 0 {
		p.tickets++
		l.ticket = p.tickets
	}
}

// requeue takes a lease's overdraft away, and its age unless it is waiting.
func (p *Pool) requeue(l *Lease) {
	if p.overdrawn == l {
		p.overdrawn = nil
	}
	if p.waiters.of(l) == nil {
		l.ticket = 0
	}
}
