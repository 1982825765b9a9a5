package pubsub

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/wire"
	"shardkv/node/messaging/interest"
	"shardkv/node/peers/peercall"
)

// renewFor is how long after its last message a publisher keeps its leases.
const renewFor = time.Minute

// leases is this node as a publisher: what it knows of the others' subscriptions.
type leases struct {
	mu        sync.Mutex
	core      interest.Leases
	published time.Time // the last message
	renewing  bool
}

// grants is this node as a subscriber: what it has told the others of its subscriptions.
type grants struct {
	mu      sync.Mutex // also held while a subscription is added, so that it and core agree
	core    interest.Grants
	revoked wake.Signal
}

// now is the time of package interest.
func (b *Broker) now() int64 { return time.Since(b.started).Milliseconds() }

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// wanted returns the items that may have a subscriber at a node.
func (b *Broker) wanted(node string, items []item) (some []item) {
	b.leases.mu.Lock()
	filter, leased := b.leases.core.Filter(node, b.now())
	b.leases.mu.Unlock()
	if !leased {
		return items
	}
	for _, it := range items {
		if filter.Matches(it.Channel) {
			some = append(some, it)
		}
	}
	return some
}

// keepLeases has the leases renewed while this node publishes.
func (b *Broker) keepLeases() {
	l := &b.leases
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.published = time.Now(); !l.renewing {
		l.renewing = true
		b.senders.Go(func() {
			for b.renewLeases() && wake.Sleep(b.ctx, milliseconds(interest.RenewEvery)) {
			}
		})
	}
}

// renewLeases asks every peer, and reports whether to go on.
func (b *Broker) renewLeases() bool {
	l, peers := &b.leases, b.peers()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.renewing = time.Since(l.published) < renewFor; l.renewing {
		for _, r := range l.core.Renew(peers, b.now()) {
			b.senders.Go(func() { b.askLease(r) })
		}
	}
	return l.renewing
}

func (b *Broker) askLease(req interest.Request) {
	ctx, cancel := context.WithTimeout(b.ctx, milliseconds(interest.Term))
	defer cancel()
	answer, err := leaseCall.Ask(ctx, b.net, req.Node, peercall.None{})
	r := wire.NewReader(answer)
	filter := interest.ReadFilter(r)
	b.leases.mu.Lock()
	defer b.leases.mu.Unlock()
	b.leases.core.Answered(req, filter, err == nil && r.Close() == nil)
}

// serveLease answers with this node's filter, or with nothing if it grants no lease.
func (b *Broker) serveLease(_ context.Context, from string, _ peercall.None) ([]byte, error) {
	b.grants.mu.Lock()
	defer b.grants.mu.Unlock()
	if filter, ok := b.index.filter(); ok && b.grants.core.Grant(from, b.now()) {
		return filter.Append(nil), nil
	}
	return nil, nil
}

// filter describes the subscriptions; false if they are too many.
func (x *index) filter() (interest.Filter, bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if len(x.topics[Channel])+len(x.topics[ShardChannel]) > interest.MaxChannels || len(x.topics[Pattern]) > interest.MaxPatterns {
		return interest.Filter{}, false
	}
	channels := slices.AppendSeq(slices.Collect(maps.Keys(x.topics[Channel])), maps.Keys(x.topics[ShardChannel]))
	return interest.NewFilter(channels, slices.Collect(maps.Keys(x.topics[Pattern])))
}

// subscribe adds a subscription, and returns once no publisher leaves this node out for it.
func (b *Broker) subscribe(k Kind, name string, s *Subscriber) {
	g := &b.grants
	g.mu.Lock()
	defer g.mu.Unlock()
	if first := b.index.add(k, name, s); first {
		for _, r := range g.core.Added(b.now()) {
			b.senders.Go(func() { b.revoke(r) })
		}
	}
	for wait := g.core.Wait(b.now()); wait > 0 && b.ctx.Err() == nil; wait = g.core.Wait(b.now()) {
		revoked := g.revoked.Next()
		g.mu.Unlock()
		select {
		case <-revoked:
		case <-time.After(milliseconds(wait)):
		case <-b.ctx.Done():
		}
		g.mu.Lock()
	}
}

// revoke tells the holder of a lease to drop it, until it answers or the lease has expired.
func (b *Broker) revoke(r interest.Revocation) {
	ctx, cancel := context.WithDeadline(b.ctx, b.started.Add(milliseconds(r.Until)))
	defer cancel()
	for {
		if _, err := revokeCall.Ask(ctx, b.net, r.Node, peercall.None{}); err == nil {
			break
		}
		if !wake.Sleep(ctx, retryPause) {
			return
		}
	}
	b.grants.mu.Lock()
	defer b.grants.mu.Unlock()
	b.grants.core.Revoked(r)
	b.grants.revoked.Wake()
}

func (b *Broker) serveRevoke(_ context.Context, from string, _ peercall.None) (peercall.None, error) {
	b.leases.mu.Lock()
	defer b.leases.mu.Unlock()
	b.leases.core.Revoke(from)
	return peercall.None{}, nil
}
