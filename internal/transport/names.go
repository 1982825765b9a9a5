package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
)

const (
	lookupPatience = 200 * time.Millisecond // how long a dial waits for a name whose last address is known
	lookupTimeout  = 10 * time.Second
	lookupPause    = 2 * time.Second // between the lookups of a name that does not resolve
	maxHostNames   = 1024
)

// hostNames keeps the address at which each advertised host name last led to its node. An election
// needs new connections, and must not depend on a name server that may have died with the leader.
// An outdated address does no harm, because the preface proves who answers.
type hostNames struct {
	ctx    context.Context   // ends the lookups
	start  func(func()) bool // runs a lookup in the background
	lookup func(ctx context.Context, host string) ([]string, error)
	where  func(node string) (advertised string, err error) // Config.Resolve

	mu    sync.Mutex
	known map[string]*hostName // by advertised host:port
}

type hostName struct {
	node       string
	advertised string
	host       string
	lastAddr   string        // ip:port
	outdated   bool          // a dial of lastAddr has failed, or the node has left
	unresolved bool          // the last lookup has failed
	lookedUp   chan struct{} // closed when the running lookup ends; nil if none runs
}

// choose returns what to dial for an advertised address: that address, unless its name does not
// resolve in time.
func (h *hostNames) choose(ctx context.Context, advertised string) string {
	name, ok := h.beginLookup(advertised)
	switch {
	case !ok:
		return advertised
	case name.unresolved:
		return name.lastAddr
	case name.outdated: // The host may have moved, so a slow lookup is worth the wait.
		return advertised
	}
	patience := time.NewTimer(lookupPatience)
	defer patience.Stop()
	select {
	case <-name.lookedUp:
		if h.resolves(advertised) {
			return advertised
		}
	case <-patience.C:
	case <-ctx.Done():
	}
	return name.lastAddr
}

// beginLookup makes sure that a known name is being looked up, and returns a copy of its state.
func (h *hostNames) beginLookup(advertised string) (state hostName, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	name := h.known[advertised]
	if name == nil {
		return hostName{}, false
	}
	h.startWatch(name)
	return *name, true
}

// startWatch runs watch unless it is running. h.mu is held.
func (h *hostNames) startWatch(name *hostName) {
	if name.lookedUp == nil {
		name.lookedUp = make(chan struct{})
		h.start(func() { h.watch(name) })
	}
}

// watch looks a name up. While its last address stands in for it, it tries again, so that
// Unresolved follows the name service even if nobody dials.
func (h *hostNames) watch(name *hostName) {
	for {
		ctx, cancel := context.WithTimeout(h.ctx, lookupTimeout)
		_, err := h.lookup(ctx, name.host)
		cancel()
		if now, _ := h.where(name.node); now != name.advertised {
			h.failed(name.advertised)
		}
		if !h.endLookup(name, err) || !wake.Sleep(h.ctx, lookupPause) {
			return
		}
	}
}

// endLookup records the outcome of a lookup, and says whether another follows.
func (h *hostNames) endLookup(name *hostName, err error) (again bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	name.unresolved = err != nil
	close(name.lookedUp)
	name.lookedUp = nil
	if name.unresolved && !name.outdated {
		name.lookedUp = make(chan struct{})
	}
	return name.lookedUp != nil
}

func (h *hostNames) resolves(advertised string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	name := h.known[advertised]
	return name == nil || !name.unresolved
}

// worked records where the node of an advertised address has answered.
func (h *hostNames) worked(node, advertised string, remote net.Addr) {
	host, _, err := net.SplitHostPort(advertised)
	if err != nil {
		return
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return // It is no name.
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	name := h.known[advertised]
	if name == nil || name.node != node {
		if len(h.known) >= maxHostNames {
			clear(h.known) // Most are of nodes that have left, and the others are dialed again soon.
		}
		name = &hostName{node: node, advertised: advertised, host: host}
		h.known[advertised] = name
	}
	name.lastAddr = remote.String()
	name.outdated = false
	if name.unresolved {
		h.startWatch(name)
	}
}

// failed records that the node of an advertised address was not found at its last address.
func (h *hostNames) failed(advertised string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if name := h.known[advertised]; name != nil {
		name.outdated = true
	}
}

// Unresolved returns the host names that do not resolve, and whose nodes answer at their last addresses.
func (t *Transport) Unresolved() (hosts []string) {
	t.names.mu.Lock()
	defer t.names.mu.Unlock()
	for _, name := range t.names.known {
		if name.unresolved && !name.outdated {
			hosts = append(hosts, name.host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}
