// Package changefeed brings the change stream of all groups to the listeners of one node;
// see package changes. It polls the groups' leaders only while a listener selects something.
package changefeed

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/base/wake"
	"shardkv/internal/changes"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/peers/peercall"
)

// Config of a Feed.
type Config struct {
	Shards int
	Net    peercall.Network // with a loopback
	Routes Routes
	// Serve answers a poll of this node's replica of a group.
	Serve func(ctx context.Context, req changes.Request) (changes.Answer, error)
}

// pollCall returns the call that polls a group. An answer is checked against the number of shards.
func pollCall(shards int) peercall.Method[changes.Request, changes.Answer] {
	request := peercall.Codec[changes.Request]{
		Encode: func(r changes.Request) ([]byte, error) { return r.Encode(), nil },
		Decode: changes.DecodeRequest,
	}
	answer := peercall.Codec[changes.Answer]{
		Encode: func(a changes.Answer) ([]byte, error) { return a.Encode(), nil },
		Decode: func(b []byte) (changes.Answer, error) { return changes.DecodeAnswer(b, shards) },
	}
	return peercall.New(transport.KindChanges, request, answer)
}

// Routes is the routing table; see peers.Peers.
type Routes interface {
	Config() shard.Config
	Donors() []shard.GID
	Leader(gid shard.GID) (node, client string)
	Changed() <-chan struct{}
}

// Listener is told of changes, one call at a time. It must not block, keep the slices, or call
// its Subscription.
type Listener interface {
	// Changes gets the selected records, those of each key in order.
	Changes(records []changes.Record)
	// Gap says that records may have been lost.
	Gap()
	// Late says that records may be delayed for seconds. They follow, or else a Gap does.
	Late()
}

// Feed is a node's end of the change stream. It is a prometheus.Collector.
type Feed struct {
	prometheus.Counter // gaps

	config   Config
	selected chan struct{} // capacity 1: Run has something to look at
	covers   atomic.Pointer[[]bool]
	progress wake.Signal // a Wait may be over, or held records released

	mu            sync.Mutex
	subscriptions []*Subscription
	filter        changes.Filter // the union of theirs
	revision      uint64         // of filter
	session       *session       // nil while nothing is polled
}

// New returns a feed without listeners, and serves the polls of all nodes.
func New(c Config) *Feed {
	pollCall(c.Shards).Handle(c.Net, func(ctx context.Context, _ string, req changes.Request) (changes.Answer, error) {
		return c.Serve(ctx, req)
	})
	return &Feed{config: c, selected: make(chan struct{}, 1), Counter: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "shardkv_change_stream_gaps_total",
		Help: "Times that this node may have missed changes, so that it disconnected the subscribers of keyspace notifications and emptied clients' caches.",
	})}
}

// Covers says whether every later write of a key reaches the listeners who have waited for
// their filter, or else Gap or Late does.
func (f *Feed) Covers(key []byte) bool {
	covers := f.covers.Load()
	return covers != nil && (*covers)[shard.Map{Shards: f.config.Shards, Families: f.config.Routes.Config().Families}.Of(key)]
}

// Subscription is a listener's choice of records.
type Subscription struct {
	feed     *Feed
	listener Listener
	filter   changes.Filter
}

// Listen adds a listener for good. It selects nothing yet.
func (f *Feed) Listen(l Listener) *Subscription {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &Subscription{feed: f, listener: l}
	f.subscriptions = append(f.subscriptions, s)
	return s
}

// Select replaces the filter. What is newly selected is certain to arrive only after Wait.
func (s *Subscription) Select(filter changes.Filter) {
	f := s.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	s.filter = filter
	for _, other := range f.subscriptions {
		filter = filter.Union(other.filter)
	}
	if filter == f.filter {
		return
	}
	f.filter, f.revision = filter, f.revision+1
	if filter == (changes.Filter{}) {
		f.endSession()
	} else if f.session != nil {
		f.session.interrupt()
	}
	wake.Poke(f.selected)
	f.progress.Wake()
}

// Wait returns once every group has taken the filter or is overdue, which takes at most
// overdueAfter.
func (s *Subscription) Wait(ctx context.Context) {
	for f := s.feed; ; {
		next := f.progress.Next()
		if f.inForce() {
			return
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

func (f *Feed) inForce() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.wanted() {
		return true
	} else if f.session == nil {
		return false
	}
	return f.session.inForce()
}

func (f *Feed) wanted() bool {
	return f.filter != changes.Filter{}
}

// Run polls the groups until ctx ends.
func (f *Feed) Run(ctx context.Context) {
	var pollers sync.WaitGroup
	defer pollers.Wait()
	for ctx.Err() == nil {
		rerouted := f.config.Routes.Changed()
		f.mu.Lock()
		if f.wanted() {
			if f.session == nil {
				f.session = newSession(ctx, f, &pollers)
			}
			f.session.followRoutes()
			f.progress.Wake()
		}
		f.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-f.selected:
		case <-rerouted:
		}
	}
}

func (f *Feed) endSession() {
	if f.session != nil {
		f.session.cancel()
		f.session = nil
		f.covers.Store(nil)
	}
}

// deliver tells the listeners. The caller holds mu.
func (f *Feed) deliver(out changes.Output) {
	if out.Gap {
		f.Inc()
	}
	for _, s := range f.subscriptions {
		if records := selected(out.Records, s.filter); len(records) > 0 {
			s.listener.Changes(records)
		}
		switch {
		case s.filter == changes.Filter{}:
		case out.Gap:
			s.listener.Gap()
		case out.Late:
			s.listener.Late()
		}
	}
}

func selected(all []changes.Record, filter changes.Filter) (records []changes.Record) {
	for i := range all {
		if filter.Selects(&all[i]) {
			records = append(records, all[i])
		}
	}
	return records
}
