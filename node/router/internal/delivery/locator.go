package delivery

import (
	"slices"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
)

// DetourFor is the time after which an owner that named another group is asked again,
// unless that group serves the shard.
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
	if code == machine.OK {
		l.served(s, from)
	} else if l.turnedAway(s, code, from, ask) {
		l.table.Stale(from)
	}
}

// detour is what was learned of a shard on the move: its owner does not serve it yet,
// and named the group that may, or that was found by asking around. Without it each
// command would be refused once before it gets there.
type detour struct {
	gid   shard.GID // serves it in the owner's place, or has just stopped to
	ended bool      // it has stopped: nobody serves the shard until the owner does
	num   uint64    // the config that this is said of
	until time.Time // then the owner is asked again; each command that is served puts it off
}

// Serving returns the group that a shard's commands are sent to, 0 if none: its
// owner, or another one in its place.
func (l *Locator) Serving(s shard.ID) shard.GID {
	if d := l.detour(s); d != nil && !d.ended {
		return d.gid
	}
	return l.Owner(s)
}

func (l *Locator) detour(s shard.ID) *detour {
	d := l.detours[s].Load()
	if d == nil || d.num != l.table.Config().Num || !time.Now().Before(d.until) {
		return nil
	}
	return d
}

// turnedAway takes note that a group does not serve a shard and names another one
// to ask, 0 if none. stale: the owner does not know that it is the owner.
func (l *Locator) turnedAway(s shard.ID, code machine.Code, from, ask shard.GID) (stale bool) {
	if code != machine.WrongGroup && code != machine.Moving {
		return false
	}
	owner, d := l.Owner(s), l.detour(s)
	stale = code == machine.WrongGroup && from == owner
	elsewhere := ask != 0 && ask != owner && ask != from
	switch {
	case elsewhere && (d == nil || !d.ended || d.gid != ask):
		l.divert(s, ask, false)
	case !elsewhere && d != nil && !d.ended && d.gid == from:
		l.divert(s, from, true)
	case stale: // it is behind, and knows nobody who is not
		l.Search(s, from)
	}
	return stale
}

// Search has a shard looked for elsewhere since a group is no help: it has no leader,
// say. Of the groups that may serve what is another's each is asked in turn, and one
// that does is asked again.
func (l *Locator) Search(s shard.ID, from shard.GID) {
	var next shard.GID
	if d := l.detours[s].Load(); d != nil {
		if next = d.gid; d.ended || next == from {
			next++
		}
	}
	donors, owner := l.table.Donors(), l.Owner(s)
	i, _ := slices.BinarySearch(donors, next)
	for _, gid := range slices.Concat(donors[i:], donors[:i]) {
		if gid != from && gid != owner {
			l.divert(s, gid, false)
			return
		}
	}
}

// served takes note that a group served a shard. If it did so in the owner's place, it
// is asked on: the owner cannot serve the shard before that group has said that it does
// not any more.
func (l *Locator) served(s shard.ID, by shard.GID) {
	d := l.detours[s].Load()
	if d == nil || d.ended || d.gid != by || time.Until(d.until) > DetourFor/2 {
		return
	}
	next := *d
	next.until = time.Now().Add(DetourFor)
	l.detours[s].CompareAndSwap(d, &next)
}

// divert notes a detour. However many groups it leads to, the owner's turn comes; that of
// one that has ended is now.
func (l *Locator) divert(s shard.ID, gid shard.GID, ended bool) {
	next := &detour{gid: gid, ended: ended, num: l.table.Config().Num, until: time.Now().Add(DetourFor)}
	if d := l.detour(s); d != nil && !ended {
		next.until = d.until
	}
	l.detours[s].Store(next)
}
