package delivery

import (
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/node/peers/rpc"
)

// How long a replica is passed over.
const (
	BehindPause = 100 * time.Millisecond // if it was behind
	FailedPause = time.Second            // if it refused or did not answer
)

// Targets are the replicas of a group as this node reads from them.
type Targets struct {
	mu   sync.Mutex
	turn int
	by   map[string]*target // by node id
}

type target struct {
	reads int       // on their way
	rest  time.Time // passed over until then
}

// of returns the target of a node. t.mu is held.
func (t *Targets) of(node string) *target {
	x := t.by[node]
	if x == nil {
		x = &target{}
		if t.by == nil {
			t.by = make(map[string]*target)
		}
		t.by[node] = x
	}
	return x
}

// Rests says whether a node is passed over now.
func (t *Targets) Rests(node string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.by[node]
	return x != nil && x.rest.After(time.Now())
}

// Choose takes one of the nodes but not self for n reads; "" if none is left.
func (t *Targets) Choose(leastOutstanding bool, nodes []string, self string, n int) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forget(nodes)
	t.turn++
	now, best, fit := time.Now(), "", make([]string, 0, 8)
	for _, node := range nodes {
		if node != self && !t.of(node).rest.After(now) {
			fit = append(fit, node)
		}
	}
	for i := range fit {
		node := fit[(t.turn+i)%len(fit)]
		if best == "" || leastOutstanding && t.of(node).reads < t.of(best).reads {
			best = node
		}
	}
	if best != "" {
		t.of(best).reads += n
	}
	return best
}

// forget drops targets that are no replicas any more. t.mu is held.
func (t *Targets) forget(nodes []string) {
	if len(t.by) <= 2*len(nodes) {
		return
	}
	for node, x := range t.by {
		if x.reads == 0 && !slices.Contains(nodes, node) {
			delete(t.by, node)
		}
	}
}

// Returned ends n reads that were sent to a node.
func (t *Targets) Returned(node string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(node).reads -= n
}

// PassOver has a node rest that could not answer.
func (t *Targets) PassOver(node string, why error) {
	pause := FailedPause
	if errors.Is(why, rpc.ErrBehind) {
		pause = BehindPause
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(node).rest = time.Now().Add(pause)
}
