package config

import (
	"net/netip"
	"slices"
	"sync"
)

// routes returns a function that finds the addresses from which the host reaches the seeds.
// It looks only once, and only if it is called, since names take time to resolve.
func (h Host) routes(seeds []string) func() []netip.Addr {
	return sync.OnceValue(func() []netip.Addr {
		if h.sources == nil || len(seeds) > MaxJoin || slices.Equal(seeds, Default().Gossip.Join) {
			return nil
		}
		var addrs []string
		for _, seed := range seeds {
			addrs = append(addrs, withPort(seed))
		}
		sources := h.sources(addrs)
		if slices.ContainsFunc(addrs, beyondLoopback) { // Debian resolves a host's own name to loopback.
			sources = slices.DeleteFunc(sources, netip.Addr.IsLoopback)
		}
		return sources
	})
}

func beyondLoopback(addr string) bool {
	h, _, _ := split(addr)
	return !h.ip.IsLoopback() && h.name != "localhost"
}

// addressFor chooses the address to advertise for a wildcard, and returns the zero value if there is none.
// The host's only private address beats a public route, so that traffic stays on the private network.
// With preferRoute, any route beyond this host comes first.
func (h Host) addressFor(wildcard host, routes func() []netip.Addr, preferRoute bool) netip.Addr {
	private := wildcard.reaches(h.Private)
	external := slices.DeleteFunc(slices.Clone(private), func(a netip.Addr) bool { return slices.Contains(h.bridges, a) })
	if len(private) == 1 && len(external) == 1 && !preferRoute {
		return private[0]
	}
	var routed netip.Addr
	if all := wildcard.reaches(routes()); len(all) > 0 {
		routed = all[0]
	}
	switch {
	case preferRoute && routed.IsGlobalUnicast():
		return routed
	case len(external) == 1 && !routed.IsPrivate():
		return external[0]
	case len(private) == 1 && !routed.IsGlobalUnicast():
		return private[0]
	}
	return routed
}

// bridgeWarnings tells of a chosen address that only the host's own containers can reach.
func (h Host) bridgeWarnings(chosen string) []string {
	at, _, _ := split(chosen)
	if !slices.Contains(h.bridges, at.ip) {
		return nil
	}
	return []string{"the node advertises " + at.name + ", a bridge that other hosts cannot reach: set [advertise], or restart it once its seeds resolve."}
}
