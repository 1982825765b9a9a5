package membership

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
)

const (
	rejoinUnready = time.Second
	rejoinReady   = 10 * time.Second
	rejoinApart   = 300 * time.Millisecond // between two rounds, however often it is woken
	lookupTimeout = 2 * time.Second        // of a host name
	movedFor      = 8 * time.Second        // after a report that a member knows us elsewhere
	maxDials      = 8                      // joins at once
	maxJoin       = 512                    // addresses of one round
	apartPerJoin  = 500 * time.Millisecond // added to that for each of the fifth to eighth join
)

// rejoinLoop looks for members that are not there, for ever.
func (l *List) rejoinLoop(ctx context.Context) {
	var written []netip.AddrPort
	for {
		l.resolve(ctx)
		l.noteRemovals()
		joined := l.joinMissing(ctx)
		l.mu.Lock()
		known := l.known()
		l.mu.Unlock()
		if !slices.Equal(known, written) && l.config.PeersFile != "" {
			if err := writePeers(l.config.PeersFile, known); err != nil {
				l.log.Warn("cannot keep the last known peers", "reason", err)
			} else {
				written = known
			}
		}
		l.mu.Lock()
		pause := rejoinReady
		if !l.ready || time.Now().Before(l.moved) || l.seedsDown() {
			pause = rejoinUnready
		}
		l.mu.Unlock()
		// Many members that seem dead and yet answer are a sign of overload, which joins would add to.
		if !wake.Sleep(ctx, rejoinApart+time.Duration(min(max(joined-maxDials/2, 0), maxDials/2))*apartPerJoin) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-l.rejoin:
		case <-time.After(pause - rejoinApart):
		}
	}
}

// Age returns for how long other nodes have been able to find this one.
func (l *List) Age() time.Duration { return time.Since(l.opened) }

// seedsDown says whether this node has seeds, and hears none. A wiped one must
// then be found before it forms a cluster of its own. l.mu is held.
func (l *List) seedsDown() bool {
	seeds := l.seedAddrs()
	return len(seeds) > 0 && !slices.ContainsFunc(seeds, l.heard)
}

// SetJoin replaces Config.Join, and looks for members at the new addresses.
func (l *List) SetJoin(join []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.config.Join = slices.Clone(join)
	maps.DeleteFunc(l.resolved, func(hostport string, _ []netip.AddrPort) bool { return !slices.Contains(join, hostport) })
	wake.Poke(l.rejoin)
	wake.Poke(l.changed)
}

// resolve looks the configured names up anew.
func (l *List) resolve(ctx context.Context) {
	l.mu.Lock()
	join := l.config.Join
	l.mu.Unlock()
	var wg sync.WaitGroup
	for _, hostport := range join {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
			defer cancel()
			addrs, err := lookup(ctx, hostport)
			if err != nil {
				l.log.Debug("gossip.join address not found", "address", hostport, "reason", err)
				return // what was found before still counts
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			if slices.Contains(l.config.Join, hostport) { // SetJoin may have dropped it meanwhile.
				l.resolved[hostport] = addrs
			}
		})
	}
	wg.Wait()
}

// missing returns the addresses to contact in this round, in random order.
func (l *List) missing() []netip.AddrPort {
	l.mu.Lock()
	targets := append(l.seedAddrs(), l.stored...)
	for _, r := range l.others {
		targets = append(targets, r.addr)
	}
	targets = slices.DeleteFunc(targets, func(a netip.AddrPort) bool { return l.heard(a) })
	if l.adopted { // Members ignored this node while it had no cluster, and it may have ignored some.
		targets = append(targets, slices.DeleteFunc(l.seedAddrs(), l.isOwn)...)
		l.adopted = false
	}
	if time.Now().Before(l.moved) { // who takes our earlier address for dead by now will take the new one
		for _, r := range l.others {
			if r.Alive && len(targets) < maxJoin {
				targets = append(targets, r.addr)
			}
		}
	}
	l.mu.Unlock()
	slices.SortFunc(targets, netip.AddrPort.Compare)
	targets = slices.Compact(targets)
	rand.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	return targets[:min(len(targets), maxJoin)]
}

// noteRemovals marks the members that the cluster has removed for good.
func (l *List) noteRemovals() {
	if l.config.Removed == nil {
		return
	}
	removed := l.config.Removed()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.others {
		if removed[r.Node] {
			r.removed = true
			l.dropStored(r.addr)
		}
	}
}

// dropStored forgets the address of a member that is gone for good. l.mu is held.
func (l *List) dropStored(addr netip.AddrPort) {
	l.stored = slices.DeleteFunc(l.stored, func(a netip.AddrPort) bool { return a == addr })
}

// learnAlias finds out who answers at an address that nobody advertises, such as
// another interface of a host.
func (l *List) learnAlias(addr netip.AddrPort) {
	l.mu.Lock()
	known := l.heard(addr)
	names, dead := []string{l.self.Name}, ""
	for name, r := range l.others {
		if r.Alive {
			names = append(names, name)
		} else if r.addr == addr {
			dead = name // It may have yet to refute its death.
		}
	}
	l.mu.Unlock()
	if known || dead != "" && l.answers(dead, net.UDPAddrFromAddrPort(addr)) {
		return
	}
	slots := make(chan struct{}, maxDials)
	var wg sync.WaitGroup
	for _, name := range names {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			// A node answers only a ping that names it.
			if _, err := l.gossip.Ping(name, net.UDPAddrFromAddrPort(addr)); err != nil {
				return
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			if r := l.others[name]; name == l.self.Name || r != nil && r.Alive {
				l.aliases[addr] = name
				wake.Poke(l.changed)
			}
		})
	}
	wg.Wait()
}

// heard tells whether a live member, or this node itself, is at an address. l.mu is held.
func (l *List) heard(addr netip.AddrPort) bool {
	if addr == l.own || addr == l.bound {
		return true
	}
	if _, ok := l.aliases[addr]; ok {
		return true
	}
	for _, r := range l.others {
		if r.Alive && !r.replaced && r.addr == addr {
			return true
		}
	}
	return false
}

// Unheard returns those addresses of Join at which nobody alive answers; this
// node itself counts as heard. Of a host name each such address is named.
func (l *List) Unheard() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var unheard []string
	for _, hostport := range l.config.Join {
		if ap, err := netip.ParseAddrPort(hostport); err == nil {
			if !l.heard(ap) {
				unheard = append(unheard, hostport)
			}
			continue
		}
		addrs := l.resolved[hostport]
		if len(addrs) == 0 {
			unheard = append(unheard, hostport)
		}
		for _, a := range l.silent(addrs) {
			unheard = append(unheard, hostport+" ("+a.String()+")")
		}
	}
	return unheard
}

// silent returns the addresses of a host name at which nobody answers; none if all of one
// family are heard, since a node may listen at its IPv4 address only. A host often knows its
// own name as a loopback address, at which its node does not listen. l.mu is held.
func (l *List) silent(addrs []netip.AddrPort) []netip.AddrPort {
	list := slices.DeleteFunc(slices.Clone(addrs), func(a netip.AddrPort) bool { return l.ownLoopback(a) || l.heard(a) })
	for _, is4 := range []bool{true, false} {
		family := func(a netip.AddrPort) bool { return a.Addr().Is4() == is4 }
		if slices.ContainsFunc(addrs, family) && !slices.ContainsFunc(list, family) {
			return nil
		}
	}
	return list
}

// Alone tells whether this node has looked for the others long enough and knows of
// none. They may run all the same and answer its calls: with another key gossip
// fails in both directions. Seeds that belong to another cluster end the search too.
func (l *List) Alone() bool {
	unheard := len(l.Unheard()) > 0
	l.mu.Lock()
	defer l.mu.Unlock()
	return unheard && (l.self.settled || l.mismatch) && len(l.others) == 0
}

// known returns the addresses to try after a restart: those of all members and the stored ones
// of seeds, or all stored ones while there are no members. l.mu is held.
func (l *List) known() []netip.AddrPort {
	known := slices.Clone(l.stored)
	if len(l.others) == 0 {
		return known
	}
	seeds := l.seedAddrs()
	known = slices.DeleteFunc(known, func(a netip.AddrPort) bool { return !slices.Contains(seeds, a) })
	for _, r := range l.others {
		if !r.removed {
			known = append(known, r.addr)
		}
	}
	slices.SortFunc(known, netip.AddrPort.Compare)
	return slices.Compact(known)
}

// Seeds returns the node ids of the live members that Join names, this node's too.
func (l *List) Seeds() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	named, seeds := map[netip.AddrPort]bool{}, map[string]bool{}
	for _, hostport := range l.config.Join {
		if addr, err := netip.ParseAddrPort(hostport); err == nil {
			named[addr] = true
			continue
		}
		for _, addr := range l.resolved[hostport] {
			named[addr] = true
			if l.ownLoopback(addr) {
				seeds[l.self.Node] = true
			}
		}
	}
	aliased := map[string]bool{}
	for addr, name := range l.aliases {
		aliased[name] = aliased[name] || named[addr]
	}
	if named[l.own] || named[l.bound] || aliased[l.self.Name] {
		seeds[l.self.Node] = true
	}
	for name, r := range l.others {
		if r.Alive && (named[r.addr] || aliased[name]) {
			seeds[r.Node] = true
		}
	}
	return seeds
}

// ownLoopback says whether a host name's address is how this host knows its own name. l.mu is held.
func (l *List) ownLoopback(a netip.AddrPort) bool {
	return a.Addr().IsLoopback() && !l.own.Addr().IsLoopback() && a.Port() == l.bound.Port()
}
