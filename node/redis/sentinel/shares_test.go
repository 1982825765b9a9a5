package sentinel

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

func numberedNodes(n int) (nodes []Node) {
	for i := range n {
		nodes = append(nodes, Node{ID: fmt.Sprint("id-", i), Name: fmt.Sprint("n", i)})
	}
	return nodes
}

// Nodes of different releases must name the same master.
func TestBucketsNeverChange(t *testing.T) {
	var got []int
	for _, addr := range []string{"10.0.0.1", "::ffff:10.0.0.1", "10.0.0.2", "fd00:0:0:1::1", "fd00:0:0:2::1"} {
		got = append(got, bucketOf(netip.MustParseAddr(addr)))
	}
	if want := []int{217, 217, 120, 253, 155}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSubnetsAreSpreadEvenly(t *testing.T) {
	for _, size := range []int{3, 12} {
		owners := shares(nil).even(numberedNodes(size)).masters(Node{})
		for _, format := range []string{"10.0.0.%d", "10.0.%d.7", "fd00::%x", "fd00:0:0:%x::1"} {
			counts := map[Node]int{}
			for i := range 60 {
				counts[owners[bucketOf(netip.MustParseAddr(fmt.Sprintf(format, i+2)))]]++
			}
			for node, n := range counts {
				if n > 60/size+3 {
					t.Errorf("%s of %d nodes has %d of 60 addresses like %s", node.Name, size, n, format)
				}
			}
		}
	}
}

func TestSharesMoveOnlyWhatTheyMust(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	all := numberedNodes(12)
	current := shares(nil).even(all)
	for range 500 {
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		nodes := all[:2+r.IntN(11)]
		even := current.even(nodes)
		sizes := map[Node]int{}
		for _, sh := range even {
			sizes[sh.Node] = len(sh.Buckets)
			if over := len(sh.Buckets) - buckets/len(nodes); over < 0 || over > 1 {
				t.Fatalf("one of %d nodes has %d buckets", len(nodes), len(sh.Buckets))
			}
		}
		if len(even.freeBuckets()) > 0 || even.compare(even.even(nodes)) != 0 {
			t.Fatalf("incomplete or not at rest: %v", even)
		}
		owners := even.masters(Node{})
		for _, sh := range current {
			kept := slices.DeleteFunc(slices.Clone(sh.Buckets), func(bucket byte) bool { return owners[bucket] != sh.Node })
			if len(kept) != min(len(sh.Buckets), sizes[sh.Node]) {
				t.Fatalf("%s keeps %d of %d buckets, and has %d", sh.Name, len(kept), len(sh.Buckets), sizes[sh.Node])
			}
		}
		current = even.without(nodes[:1], all[1:])
		for bucket, owner := range current.masters(Node{}) {
			if moved := owner != owners[bucket]; moved != (owners[bucket] == nodes[0]) || owner == (Node{}) {
				t.Fatalf("without %s, bucket %d goes from %s to %s", nodes[0].Name, bucket, owners[bucket].Name, owner.Name)
			}
		}
	}
}
