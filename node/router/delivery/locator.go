package delivery

import (
	"slices"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
)

// DetourFor is the time after which the search for a shard begins again at its owner,
// unless another group serves the shard.
const DetourFor = 500 * time.Millisecond

// Owners is the part of router.Table that tells where shards are.
type Owners interface {
	Config() shard.Config
	Donors() []shard.GID
	Stale(gid shard.GID)
}

// Locator says which group serves a shard, from the node's table and from what groups have
// answered. That is a hint, which the group checks.
type Locator struct {
	table   Owners
	detours []atomic.Pointer[detour] // by shard
	keys    atomic.Pointer[shard.Map]
}

// newLocator returns the Locator of a cluster with so many shards.
func newLocator(table Owners, shards int) *Locator {
	return &Locator{table: table, detours: make([]atomic.Pointer[detour], shards)}
}

// Shards returns the number of shards.
func (l *Locator) Shards() int { return len(l.detours) }

// KnowsKeys says whether Keys is final, which it is once a config with owners is known.
func (l *Locator) KnowsKeys() bool {
	if l.keys.Load() != nil {
		return true
	}
	config := l.table.Config()
	if config.Num == 0 && !slices.ContainsFunc(config.Owners, func(gid shard.GID) bool { return gid != 0 }) {
		return false
	}
	l.keys.Store(&shard.Map{Shards: l.Shards(), Families: config.Families})
	return true
}

// Keys returns where keys lie; see KnowsKeys.
func (l *Locator) Keys() shard.Map {
	if !l.KnowsKeys() {
		return shard.Map{Shards: l.Shards()}
	}
	return *l.keys.Load()
}

// Owner returns the group that the newest config gives a shard, 0 if none.
func (l *Locator) Owner(s shard.ID) shard.GID {
	owners := l.table.Config().Owners
	if int(s) >= len(owners) {
		return 0
	}
	return owners[s]
}

// Learn takes note of a group's code for a shard. ask is the group that it named instead.
func (l *Locator) Learn(s shard.ID, code machine.Code, from, ask shard.GID) {
	switch code {
	case machine.OK:
		l.served(s, from)
	case machine.Moving:
		l.refused(s, refusal{from: from, hint: ask, pulling: true})
	case machine.WrongGroup:
		l.refused(s, refusal{from: from, hint: ask})
		if from == l.Owner(s) { // Either it or this node is behind.
			l.table.Stale(from)
		}
	}
}

// Search has a shard looked for elsewhere, since a group has no leader to ask.
func (l *Locator) Search(s shard.ID, from shard.GID) { l.refused(s, refusal{from: from}) }

// detour is what was learned of a shard that its owner has not served. Without it each
// command would be refused at least once. It is never changed.
type detour struct {
	search
	owner shard.GID // of the shard at that time
	found bool      // the group search.next has served the shard
	until time.Time // each answer puts it off
}

// Serving returns the group that a shard's commands are sent to, 0 if none: its
// owner, or another one in its place.
func (l *Locator) Serving(s shard.ID) shard.GID {
	owner := l.Owner(s)
	if d := l.detours[s].Load(); d != nil && l.applies(d, owner) {
		return d.next
	}
	return owner
}

// searches says whether a shard that has an owner is being looked for.
func (l *Locator) searches(s shard.ID) bool {
	owner := l.Owner(s)
	d := l.detours[s].Load()
	return owner != 0 && d != nil && !d.found && l.applies(d, owner)
}

// applies says whether a detour is worth following. A shard may wait for its move for hours, and
// through any number of configs, so a donor that has served it is asked until it refuses.
func (l *Locator) applies(d *detour, owner shard.GID) bool {
	return d.owner == owner && time.Now().Before(d.until) || d.found && slices.Contains(l.table.Donors(), d.next)
}

// refused takes the search for a shard one step further. All of a node's requests share that
// search, so a refusal counts only if it comes from the group whose turn it is.
func (l *Locator) refused(s shard.ID, r refusal) {
	old := l.detours[s].Load()
	owner := l.Owner(s)
	var sofar search
	switch {
	case r.from == owner && (old == nil || !l.applies(old, owner)):
	case old != nil && r.from == old.next:
		sofar = old.search
	default:
		return
	}
	now := time.Now()
	next := sofar.after(r, owner, l.table.Donors(), now)
	l.detours[s].CompareAndSwap(old, &detour{search: next, owner: owner, until: now.Add(DetourFor)})
}

// served ends the search for a shard.
func (l *Locator) served(s shard.ID, by shard.GID) {
	old := l.detours[s].Load()
	if old == nil {
		return
	}
	owner := l.Owner(s)
	recent := old.found && old.next == by && old.owner == owner && time.Until(old.until) > DetourFor/2
	if by == owner {
		l.detours[s].CompareAndSwap(old, nil)
	} else if !recent {
		l.detours[s].CompareAndSwap(old, &detour{search: search{next: by}, owner: owner, found: true, until: time.Now().Add(DetourFor)})
	}
}
