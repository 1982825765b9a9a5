package sentinel

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// A poller is a client that asks a random node for its master every second, as Redisson does. If two nodes
// see it under different addresses, they may name different masters, and it switches between them without end.
// Nothing tells that the addresses belong to one client, except that each is missing at the other node.
const (
	maxPollers = 256
	// A poller is regular once it has polled so often and so long here that it has surely been at all nodes.
	regularPolls = 4
	regularAfter = 15 * time.Second
	// forgetPollerAfter is multiplied by the number of nodes, which share the polls.
	forgetPollerAfter = 15 * time.Second
)

// poller is what a node has seen of one address.
type poller struct {
	first, last time.Time
	repeats     int
}

// pollerSet has the addresses that have lately polled a node, and says whether each is regular.
type pollerSet map[netip.Addr]bool

// Polled notes that a client has asked for its master and for the other sentinels. repeated
// says that it has done so before on the same connection, which other kinds of client seldom do.
func (s *Service) Polled(client netip.Addr, repeated bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, known := s.pollers[client]
	if !known {
		if len(s.pollers) == maxPollers {
			return
		}
		p.first = time.Now()
	}
	p.last = time.Now()
	if repeated {
		p.repeats++
	}
	s.pollers[client] = p
}

// HasPollers says whether some client learns of a new master only at its next poll.
func (s *Service) HasPollers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.pollers {
		if p.repeats > 0 {
			return true
		}
	}
	return false
}

// refreshPollers forgets the pollers that have gone, and computes the set that messages carry.
func (s *Service) refreshPollers() {
	wanted := s.cfg.Spreads()
	forgetAfter := forgetPollerAfter * time.Duration(len(s.cfg.Others())+1)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.pollers, func(_ netip.Addr, p poller) bool { return time.Since(p.last) > forgetAfter })
	s.pollerSet = nil
	if !wanted || len(s.pollers) == maxPollers { // An address that a full table lacks proves nothing.
		return
	}
	s.pollerSet = pollerSet{}
	for addr, p := range s.pollers {
		s.pollerSet[addr] = p.repeats >= regularPolls && p.last.Sub(p.first) >= regularAfter
	}
}

// missingFrom returns the regular pollers that another node has not seen, in order.
func (set pollerSet) missingFrom(other pollerSet) (missing []netip.Addr) {
	for addr, regular := range set {
		if _, seen := other[addr]; regular && !seen {
			missing = append(missing, addr)
		}
	}
	slices.SortFunc(missing, netip.Addr.Compare)
	return missing
}

// Warnings names a poller that gets two masters. Only the register's master warns, since it hears all nodes.
func (s *Service) Warnings() []string {
	own := s.message()
	if own.Master.ID != s.cfg.Self.ID {
		return nil
	}
	s.sight(own.sighting())
	nodes := s.recentSightings()
	slices.SortFunc(nodes, func(a, b sighting) int { return compareNodes(a.node, b.node) })
	masters := own.Shares.masters(own.Master.Node)
	for i, a := range nodes {
		for _, b := range nodes[i+1:] {
			if warning := masters.comparePollers(a, b); warning != "" {
				return []string{warning}
			}
		}
	}
	return nil
}

func (m *masters) comparePollers(a, b sighting) (warning string) {
	onlyAtB := b.pollers.missingFrom(a.pollers)
	for _, atA := range a.pollers.missingFrom(b.pollers) {
		for _, atB := range onlyAtB {
			if m[bucketOf(atA)] != m[bucketOf(atB)] {
				return fmt.Sprintf("a Sentinel client such as Redisson seems to reach %s from %s and %s from %s, "+
					"and so keeps changing its master: set client.sentinel_spread = false", a.node.Name, atA, b.node.Name, atB)
			}
		}
	}
	return ""
}
