// Package lists takes a list that the ctrler stores, such as that of the caches, to the groups' leaders.
//
// Only lists that the ctrler has stored are passed on, and the highest number wins everywhere.
// So a node may take one from any other, however late it comes.
package lists

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers/catalog"
)

const (
	retryPause     = 20 * time.Millisecond
	restoreTimeout = time.Second
)

// Holder is the part of a replica that logs the list for its shards.
type Holder[L settings.List] interface {
	Offer(L)
	Logged() L
}

// Peers is the part of *peers.Peers that asks the ctrler.
type Peers interface {
	Joined() bool
	Newest(context.Context) (shard.Config, error)
	Registry() catalog.Registry
	FetchRegistry(context.Context) (catalog.Registry, error)
}

// Copy is the newest list that a node knows.
type Copy[L settings.List] struct {
	Peers      Peers
	Edit       func(context.Context, settings.Edit[L]) (L, error) // at the ctrler
	InRegistry func(catalog.Registry) L
	Holders    func() []Holder[L] // of the open replicas

	newest atomic.Pointer[L]
}

// Peek is Get without a look at the registry. It takes no lock.
func (c *Copy[L]) Peek() (list L) {
	if newest := c.newest.Load(); newest != nil {
		return *newest
	}
	return list
}

// Get returns the newest list.
func (c *Copy[L]) Get() L { return c.Learn(c.InRegistry(c.Peers.Registry())) }

// Learn takes a list, and returns the newest.
func (c *Copy[L]) Learn(list L) L {
	for {
		old := c.newest.Load()
		if old != nil && (*old).Number() >= list.Number() {
			return *old
		}
		c.newest.CompareAndSwap(old, new(list))
	}
}

// Offer is Learn, and also gives the newest list to this node's replicas.
func (c *Copy[L]) Offer(list L) L {
	newest := c.Learn(list)
	for _, h := range c.Holders() {
		h.Offer(newest)
	}
	return newest
}

// Sync gives the newest list to the replicas, and to a recovered ctrler that has lost it.
func (c *Copy[L]) Sync(ctx context.Context) L {
	for _, h := range c.Holders() {
		c.Learn(h.Logged())
	}
	registry := c.Peers.Registry()
	stored := c.InRegistry(registry)
	newest := c.Offer(stored)
	if registry.At > 0 && stored.Number() < newest.Number() {
		ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
		defer cancel()
		// If the registry was merely behind, the ctrler ignores the edit. One that fails is sent in the next round.
		_, _ = c.Edit(ctx, settings.Edit[L]{From: stored.Number(), To: newest})
	}
	return newest
}

// Store has the ctrler store the list that change makes of the newest one. It calls change again if
// another edit comes between. Even a change that alters nothing must raise the number, so that an
// earlier edit that is still on its way is ignored.
func (c *Copy[L]) Store(ctx context.Context, change func(before L) (L, error)) (before, after L, err error) {
	if !c.Peers.Joined() {
		return before, after, api.ErrNotJoined
	}
	for {
		stored, err := c.editPatiently(ctx, settings.Edit[L]{})
		if err != nil {
			return before, after, api.Unavailable("the ctrler has no leader that answers, nothing was changed: see shardkv status")
		}
		_, _ = c.Peers.FetchRegistry(ctx) // A change may depend on the other lists.
		before = c.Learn(stored)
		wanted, err := change(before)
		if err != nil {
			return before, after, err
		}
		after, err = c.editPatiently(ctx, settings.Edit[L]{From: stored.Number(), To: wanted})
		if err != nil {
			return before, after, api.InDoubt("the ctrler did not answer in time, the change may still be made: repeat the command")
		}
		if bytes.Equal(after.Append(nil), wanted.Append(nil)) {
			c.Learn(after)
			return before, after, nil
		}
	}
}

// editPatiently repeats an edit through an election of the ctrler.
func (c *Copy[L]) editPatiently(ctx context.Context, e settings.Edit[L]) (L, error) {
	for {
		call, cancel := context.WithTimeout(ctx, api.ChangeBudget)
		stored, err := c.Edit(call, e)
		cancel()
		if err == nil || !wake.Sleep(ctx, retryPause) {
			return stored, err
		}
	}
}

// AwaitShards calls confirm until it has named each shard. A shard keeps its list through elections
// and moves, so once is enough. unconfirmed is the text of the error, with %d for a group.
func (c *Copy[L]) AwaitShards(ctx context.Context, unconfirmed string, confirm func() (shards []int)) error {
	config, err := c.Peers.Newest(ctx) // A node that has just started knows none.
	if err != nil {
		return api.InDoubt("the change is stored, but the ctrler no longer answers: repeat the command")
	}
	pending := slices.Clone(config.Owners) // by shard: its owner, or 0
	for {
		for _, id := range confirm() {
			if id < len(pending) {
				pending[id] = 0
			}
		}
		first := slices.IndexFunc(pending, func(owner shard.GID) bool { return owner != 0 })
		if first < 0 {
			return nil
		}
		if !wake.Sleep(ctx, retryPause) {
			return api.InDoubt(unconfirmed, pending[first])
		}
	}
}
