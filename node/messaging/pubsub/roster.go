package pubsub

import (
	"context"
	"errors"
	"slices"
	"sync"

	"shardkv/internal/base/wake"
	"shardkv/node/messaging/presence"
	"shardkv/node/peers/peercall"
)

// roster knows which nodes a count of subscribers must include.
type roster struct {
	view func() presence.View

	mu       sync.Mutex
	core     *presence.Roster
	closeDue bool // see Watch
}

// SetView tells the broker of silent nodes and of its quorum. It is called before Watch and the first query.
func (b *Broker) SetView(view func() presence.View) { b.roster.view = view }

// peersAsView is the view of a broker that knows only its live peers.
func (b *Broker) peersAsView() presence.View { return presence.View{Live: b.peers(), Quorum: true} }

// Watch calls closeSubscribers whenever other nodes may stop counting them, until ctx ends.
// It also keeps the notices of package gaps going.
func (b *Broker) Watch(ctx context.Context, closeSubscribers func()) {
	for wake.Sleep(ctx, wake.Together(milliseconds(presence.ObserveEvery))) {
		b.roster.mu.Lock()
		b.observe()
		due := b.roster.closeDue
		b.roster.closeDue = false
		unheard := b.roster.core.Unheard()
		b.roster.mu.Unlock()
		if due {
			closeSubscribers()
		}
		b.tickNotices()
		if len(unheard) > 0 {
			b.omitLongSilent(ctx, unheard)
		}
	}
}

// omitLongSilent leaves out those of some nodes that all peers already leave out. Otherwise a
// member that died long ago would hold up the counts after every restart.
func (b *Broker) omitLongSilent(ctx context.Context, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	peers := b.peers()
	answers := expectedCall.AskAll(ctx, b.net, peers, peercall.None{})
	if len(answers) == 0 || len(answers) < len(peers) {
		return
	}
	expected := slices.Clone(peers)
	for _, answer := range answers {
		expected = append(expected, answer...)
	}
	b.roster.mu.Lock()
	defer b.roster.mu.Unlock()
	for _, node := range nodes {
		if !slices.Contains(expected, node) {
			b.roster.core.Omit(node)
		}
	}
}

func (b *Broker) serveExpected(_ context.Context, from string, _ peercall.None) ([]string, error) {
	b.roster.mu.Lock()
	defer b.roster.mu.Unlock()
	b.roster.core.Heard(from)                               // Two nodes that start together must not both leave out the other.
	if _, informed := b.roster.core.Expected(); !informed { // SetView may still be to come.
		return nil, errors.New("this node has not had a quorum yet")
	}
	b.observe() // It may have just woken from a pause.
	nodes, _ := b.roster.core.Expected()
	return nodes, nil
}

// observe updates the roster, whose lock is held.
func (b *Broker) observe() {
	if b.roster.core.Observe(b.roster.view(), b.now()) {
		b.roster.closeDue = true
	}
}

// Complete says whether the nodes that have answered include every other one that may have subscribers.
func (b *Broker) Complete(answered func(node string) bool) bool {
	b.roster.mu.Lock()
	defer b.roster.mu.Unlock()
	b.observe()
	nodes, informed := b.roster.core.Expected()
	for _, node := range nodes {
		if !answered(node) {
			return false
		}
	}
	return informed
}

func (r *roster) heard(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.core.Heard(node)
}

// SignOff tells the peers that this node has closed all its connections, so that they need not wait for it.
func (b *Broker) SignOff(peers []string) {
	ctx, cancel := context.WithTimeout(b.ctx, countTimeout)
	defer cancel()
	signOffCall.AskAll(ctx, b.net, peers, peercall.None{})
}

func (b *Broker) serveSignOff(_ context.Context, from string, _ peercall.None) (peercall.None, error) {
	b.roster.mu.Lock()
	defer b.roster.mu.Unlock()
	b.roster.core.Stopped(from, b.now())
	return peercall.None{}, nil
}
