package budget

import (
	"cmp"
	"slices"
	"time"
)

const (
	// stallAfter is how long a client may keep memory unused that others wait for.
	stallAfter = 2 * time.Second
	// longStall is the same if others only lack room for replies that they have not read.
	longStall  = 10 * time.Second
	sweepEvery = 250 * time.Millisecond
)

// evict takes a lease out of the pool. Its memory counts as free at once, since closing
// its connection frees it.
func (p *Pool) evict(l *Lease) {
	for w := p.waiters.of(l); w != nil; w = p.waiters.of(l) {
		p.waiters.remove(w)
		close(w.done)
	}
	l.evicted = true
	p.add(l, 0)
}

// evictLargest brings the pool back within its limit, as Redis does under maxmemory-clients.
func (p *Pool) evictLargest() (victims []*Lease) {
	for {
		var most *Lease
		if l := p.overdrawn; l != nil && l.client != nil && p.tooLarge(l, 0) {
			most = l
		} else if p.shared() > p.limit {
			for l := range p.holders {
				if l != p.overdrawn && (most == nil || l.counted > most.counted) {
					most = l
				}
			}
		}
		if most == nil {
			return victims
		}
		p.evict(most)
		victims = append(victims, most)
	}
}

func (p *Pool) startSweeper() {
	if p.sweeper == nil {
		p.sweeper = time.AfterFunc(sweepEvery, func() { p.change(p.sweep) })
	}
}

// sweep evicts stalled clients, the largest first, while they are the reason that others
// wait. A few idle holders, such as subscribers, are no such reason.
func (p *Pool) sweep() (victims []*Lease) {
	if p.waiters.len() == 0 && !p.short {
		p.sweeper = nil
		return nil
	}
	p.sweeper.Reset(sweepEvery)
	p.short = false
	tolerated := stallAfter
	if p.waiters.len() == 0 {
		tolerated = longStall
	}
	var stalled []*Lease
	var idle int64
	for l := range p.holders {
		if l.client.Stalled() >= tolerated {
			stalled, idle = append(stalled, l), idle+l.counted
		}
	}
	if slices.Contains(stalled, p.overdrawn) {
		p.requeue(p.overdrawn)
	}
	slices.SortFunc(stalled, func(a, b *Lease) int { return cmp.Compare(b.counted, a.counted) })
	for _, l := range stalled {
		if idle <= p.limit/4 && p.shared() <= p.limit {
			break
		}
		idle -= l.counted
		p.evict(l)
		victims = append(victims, l)
	}
	return victims
}
