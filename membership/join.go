package membership

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// An address may have passed to a node of another cluster, or to one that is about to form its
// own. So a node peeks at an address before it joins it.

// views holds the members that are known at each address that has answered.
type views map[netip.AddrPort][]record

// clusterOf returns a member that shows which cluster a view is of, a settled one if possible.
// It is the zero record if none has a cluster yet.
func clusterOf(view []record) (member record) {
	for _, r := range view {
		if r.Cluster != "" && !member.settled {
			member = r
		}
	}
	return member
}

// joinMissing contacts the addresses at which no live member is known, and returns how many it
// joined. It stops once it has joined maxDials: each tells of all the members that it knows.
func (l *List) joinMissing(ctx context.Context) int {
	var joined atomic.Int64
	join := func(addr netip.AddrPort) {
		if n, _ := l.gossip.Join([]string{addr.String()}); n > 0 {
			joined.Add(1)
			l.learnAlias(addr)
		}
	}
	each := func(addrs []netip.AddrPort, contact func(netip.AddrPort)) {
		var dials errgroup.Group
		dials.SetLimit(maxDials)
		for _, addr := range addrs {
			dials.Go(func() error {
				if ctx.Err() == nil && joined.Load() < maxDials {
					contact(addr)
				}
				return nil
			})
		}
		_ = dials.Wait()
	}
	var mu sync.Mutex
	strangers := views{}
	each(l.missing(), func(addr netip.AddrPort) {
		switch view := l.peek(addr); {
		case isLeaving(addr, view): // Its address may pass to a stranger before the join.
		case l.isOurs(view):
			join(addr)
		case len(view) > 0:
			mu.Lock()
			defer mu.Unlock()
			strangers[addr] = view
		}
	})
	each(l.choose(strangers), join)
	return int(joined.Load())
}

// isLeaving says whether a view knows only members at an address that are leaving for good.
func isLeaving(addr netip.AddrPort, view []record) bool {
	leaves := func(r record) bool { return r.addr == addr && r.leaving }
	stays := func(r record) bool { return r.addr == addr && !r.leaving }
	return slices.ContainsFunc(view, leaves) && !slices.ContainsFunc(view, stays)
}

// isOurs says whether a view has a member of this node's cluster.
func (l *List) isOurs(view []record) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.self.Cluster != "" && slices.ContainsFunc(view, func(r record) bool { return r.Cluster == l.self.Cluster })
}

// choose returns which of the addresses outside this node's cluster it joins all the same.
func (l *List) choose(strangers views) (addrs []netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkSeeds(strangers)
	wanted := l.self.Cluster
	if wanted == "" {
		wanted = cmp.Or(l.joinedCluster(), strangers.commonest())
	}
	for addr, view := range strangers {
		cluster := clusterOf(view).Cluster
		if cluster == wanted || cluster == "" && l.isStrandedSeed(addr, view) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// joinedCluster returns the cluster of the live members, which this node is about to adopt. l.mu is held.
func (l *List) joinedCluster() string {
	for _, r := range l.others {
		if r.Alive && r.Cluster != "" {
			return r.Cluster
		}
	}
	return ""
}

// commonest returns the cluster that most addresses belong to, and of two such the larger; "" if there is none.
func (v views) commonest() string {
	addrs, members := map[string]int{"": 0}, map[string]int{}
	for _, view := range v {
		if id := clusterOf(view).Cluster; id != "" {
			addrs[id]++
			members[id] = max(members[id], len(view))
		}
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(addrs)), func(a, b string) int {
		return cmp.Or(addrs[a]-addrs[b], members[a]-members[b])
	})
}

// isStrandedSeed says whether a node without a cluster is a wiped seed that may be unable to return
// by itself, because no other seed is up. One that has left or was removed is not. l.mu is held.
func (l *List) isStrandedSeed(addr netip.AddrPort, view []record) bool {
	seeds := l.seedAddrs()
	isUp := func(a netip.AddrPort) bool { return !l.isOwn(a) && l.heard(a) }
	if !slices.Contains(seeds, addr) || slices.ContainsFunc(seeds, isUp) {
		return false
	}
	known := l.known()
	return slices.ContainsFunc(view, func(r record) bool {
		old := l.others[r.Name]
		return slices.Contains(known, r.addr) || old != nil && !old.removed
	})
}

// checkSeeds notes a conflict if most other seeds belong to another cluster. Fewer may be
// addresses that were reused. l.mu is held.
func (l *List) checkSeeds(strangers views) {
	var foreign []record
	seeds := 0
	for _, addrs := range l.resolved {
		if slices.ContainsFunc(addrs, l.isOwn) {
			continue
		}
		seeds++
		for _, addr := range addrs {
			if r := clusterOf(strangers[addr]); r.Cluster != "" && r.Cluster != l.self.Cluster {
				foreign = append(foreign, r)
				break
			}
		}
	}
	if l.self.Cluster != "" && len(foreign) > seeds/2 {
		l.mismatch = true
		l.suspect(candidate{conflictCluster, clusterOf(foreign)})
	}
}

// seedAddrs returns the addresses of Join. l.mu is held.
func (l *List) seedAddrs() []netip.AddrPort {
	return slices.Concat(slices.Collect(maps.Values(l.resolved))...)
}

// isOwn says whether this node is at an address. l.mu is held.
func (l *List) isOwn(addr netip.AddrPort) bool {
	return addr == l.own || addr == l.bound || l.aliases[addr] == l.self.Name || l.ownLoopback(addr)
}
