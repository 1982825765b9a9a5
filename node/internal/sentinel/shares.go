package sentinel

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
)

// slots is the number of parts into which the clients' addresses are hashed. A slot is one byte.
const slots = 256

// slotOf hashes an address. All nodes must agree on it, so it never changes. Fibonacci hashing
// (Knuth, TAOCP 6.4) spreads the consecutive addresses of a subnet evenly over any run of slots.
func slotOf(client netip.Addr) int {
	const goldenRatio = 0x9e3779b97f4a7c15
	b := client.As16()
	network := binary.BigEndian.Uint64(b[:8])
	host := binary.BigEndian.Uint64(b[8:])
	return int((network + host) * goldenRatio >> 56)
}

// share is the slots whose clients have one node as their master.
type share struct {
	Node
	Slots []byte `json:"slots"` // ascending
}

// shares is ordered by the nodes' names, and never changed. It is empty unless clients are spread.
type shares []share

func (s shares) nodes() (nodes []Node) {
	for _, sh := range s {
		nodes = append(nodes, sh.Node)
	}
	return nodes
}

func (s shares) compare(other shares) int {
	return slices.CompareFunc(s, other, func(a, b share) int {
		return cmp.Or(compareNodes(a.Node, b.Node), bytes.Compare(a.Slots, b.Slots))
	})
}

func compareNodes(a, b Node) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr))
}

// without gives the slots of lost nodes to heirs, and moves no others.
func (s shares) without(lost, heirs []Node) shares {
	kept := slices.DeleteFunc(slices.Clone(s), func(sh share) bool { return slices.Contains(lost, sh.Node) })
	return kept.fill(heirs)
}

// even gives equal shares to just these nodes, and moves as few slots as that takes.
func (s shares) even(nodes []Node) shares {
	if len(nodes) == 0 {
		return nil
	}
	least := slots / len(nodes)
	spare := slots % len(nodes)
	var kept shares
	for _, sh := range s {
		if !slices.Contains(nodes, sh.Node) {
			continue
		}
		keep := min(len(sh.Slots), least)
		if len(sh.Slots) > least && spare > 0 {
			keep++
			spare--
		}
		kept = append(kept, share{sh.Node, sh.Slots[:keep]})
	}
	return kept.fill(nodes)
}

// fill gives the slots that nobody has to the heirs that have fewest, a run of slots to each.
func (s shares) fill(heirs []Node) shares {
	held := map[Node][]byte{}
	for _, sh := range s {
		held[sh.Node] = sh.Slots
	}
	heirs = slices.SortedFunc(slices.Values(heirs), compareNodes)
	free := s.freeSlots()
	gains := map[Node]int{}
	for i := 0; i < len(free) && len(heirs) > 0; i++ {
		poorest := slices.MinFunc(heirs, func(a, b Node) int { return cmp.Compare(len(held[a])+gains[a], len(held[b])+gains[b]) })
		gains[poorest]++
	}
	for _, heir := range heirs {
		held[heir] = slices.Concat(held[heir], free[:gains[heir]])
		slices.Sort(held[heir])
		free = free[gains[heir]:]
	}
	var filled shares
	for node, own := range held {
		if len(own) > 0 {
			filled = append(filled, share{node, own})
		}
	}
	slices.SortFunc(filled, func(a, b share) int { return compareNodes(a.Node, b.Node) })
	return filled
}

func (s shares) freeSlots() (free []byte) {
	for slot, owner := range s.masters(Node{}) {
		if owner == (Node{}) {
			free = append(free, byte(slot))
		}
	}
	return free
}

// masters is the master of each slot's clients.
type masters [slots]Node

// masters returns each slot's node, or rest if it has none.
func (s shares) masters(rest Node) *masters {
	var m masters
	for slot := range m {
		m[slot] = rest
	}
	for _, sh := range s {
		for _, slot := range sh.Slots {
			m[slot] = sh.Node
		}
	}
	return &m
}
