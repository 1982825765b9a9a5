package sentinel

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
)

// buckets is the number of parts into which the clients' addresses are hashed. A bucket is one byte.
const buckets = 256

// bucketOf hashes an address. All nodes must agree on it, so it never changes. Fibonacci hashing
// (Knuth, TAOCP 6.4) spreads the consecutive addresses of a subnet evenly over any run of buckets.
func bucketOf(client netip.Addr) int {
	const goldenRatio = 0x9e3779b97f4a7c15
	b := client.As16()
	network := binary.BigEndian.Uint64(b[:8])
	host := binary.BigEndian.Uint64(b[8:])
	return int((network + host) * goldenRatio >> 56)
}

// share is the buckets whose clients have one node as their master.
type share struct {
	Node
	Buckets []byte `json:"slots"` // ascending; the JSON name is a released format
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
		return cmp.Or(compareNodes(a.Node, b.Node), bytes.Compare(a.Buckets, b.Buckets))
	})
}

func compareNodes(a, b Node) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr))
}

// without divides the buckets of the lost nodes among the successors. No other bucket moves.
func (s shares) without(lost, successors []Node) shares {
	kept := slices.DeleteFunc(slices.Clone(s), func(sh share) bool { return slices.Contains(lost, sh.Node) })
	return kept.fill(successors)
}

// even gives equal shares to just these nodes, and moves as few buckets as that takes.
func (s shares) even(nodes []Node) shares {
	if len(nodes) == 0 {
		return nil
	}
	least := buckets / len(nodes)
	spare := buckets % len(nodes)
	var kept shares
	for _, sh := range s {
		if !slices.Contains(nodes, sh.Node) {
			continue
		}
		keep := min(len(sh.Buckets), least)
		if len(sh.Buckets) > least && spare > 0 {
			keep++
			spare--
		}
		kept = append(kept, share{sh.Node, sh.Buckets[:keep]})
	}
	return kept.fill(nodes)
}

// fill gives the unassigned buckets to the successors that have fewest. Each gets consecutive ones.
func (s shares) fill(successors []Node) shares {
	held := map[Node][]byte{}
	for _, sh := range s {
		held[sh.Node] = sh.Buckets
	}
	successors = slices.SortedFunc(slices.Values(successors), compareNodes)
	free := s.freeBuckets()
	gains := map[Node]int{}
	for i := 0; i < len(free) && len(successors) > 0; i++ {
		smallest := slices.MinFunc(successors, func(a, b Node) int { return cmp.Compare(len(held[a])+gains[a], len(held[b])+gains[b]) })
		gains[smallest]++
	}
	for _, successor := range successors {
		held[successor] = slices.Concat(held[successor], free[:gains[successor]])
		slices.Sort(held[successor])
		free = free[gains[successor]:]
	}
	return sharesOf(held)
}

func sharesOf(held map[Node][]byte) (s shares) {
	for node, own := range held {
		if len(own) > 0 {
			s = append(s, share{node, own})
		}
	}
	slices.SortFunc(s, func(a, b share) int { return compareNodes(a.Node, b.Node) })
	return s
}

func (s shares) freeBuckets() (free []byte) {
	for bucket, owner := range s.masters(Node{}) {
		if owner == (Node{}) {
			free = append(free, byte(bucket))
		}
	}
	return free
}

// masters is the master of each bucket's clients.
type masters [buckets]Node

// masters returns each bucket's node. A bucket that is in no share gets fallback.
func (s shares) masters(fallback Node) *masters {
	var m masters
	for bucket := range m {
		m[bucket] = fallback
	}
	for _, sh := range s {
		for _, bucket := range sh.Buckets {
			m[bucket] = sh.Node
		}
	}
	return &m
}

func (m *masters) shares() shares {
	held := map[Node][]byte{}
	for bucket, node := range m {
		held[node] = append(held[node], byte(bucket))
	}
	return sharesOf(held)
}
