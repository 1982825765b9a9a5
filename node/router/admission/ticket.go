package admission

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/internal/shard"
)

// Ticket is the admission of one connection's present request. The zero value needs no gate.
type Ticket struct {
	shares  []share
	entered int // so many shares have passed their gate
}

type share struct {
	key      gateKey
	weight   int64
	gate     *gate
	overtook bool
}

// Add notes work for a group, before the request enters. A shard without a group needs no turn.
func (t *Ticket) Add(group shard.GID, class Class, weight int) {
	if group == 0 {
		return
	}
	key := gateKey{group, class}
	for i := range t.shares {
		if t.shares[i].key == key {
			t.shares[i].weight += int64(weight)
			return
		}
	}
	t.shares = append(t.shares, share{key: key, weight: int64(weight)})
}

// Held says whether the request has been admitted, and has not left.
func (t *Ticket) Held() bool { return t.entered > 0 }

// TryEnter admits a request that need not wait. If it returns false, Enter must follow.
// All requests pass their gates in the same order, so that no two wait for each other.
func (c *Controller) TryEnter(t *Ticket) bool {
	slices.SortFunc(t.shares, func(a, b share) int {
		return cmp.Or(cmp.Compare(a.key.group, b.key.group), cmp.Compare(a.key.class, b.key.class))
	})
	for ; t.entered < len(t.shares); t.entered++ {
		s := &t.shares[t.entered]
		s.gate = c.gate(s.key)
		if s.gate.tryEnter(s.weight) {
			continue
		}
		s.overtook = s.gate.tryOvertake(s.weight)
		if !s.overtook {
			return false
		}
	}
	return true
}

// Enter waits for the request's turn in its other groups. If one refuses it, or ctx ends first,
// the request leaves, and Enter returns that group.
func (c *Controller) Enter(ctx context.Context, t *Ticket) (refusedBy shard.GID, ok bool) {
	began, last := time.Now(), admitted
	for ; !c.TryEnter(t); t.entered++ {
		s := t.shares[t.entered]
		if last == released {
			s.gate.force(s.weight)
			continue
		}
		last = s.gate.enter(ctx, s.weight, began)
		if last == refused {
			c.noteRefusal(s.key.group)
		}
		if last == refused || last == gaveUp {
			t.Leave()
			return s.key.group, false
		}
	}
	return 0, true
}

// NoteDelay tells the request's gates that it has waited for a resource of the node. A long wait
// always means overload. It would otherwise pass for a slow group, since such waits all end after the same time.
func (t *Ticket) NoteDelay(delay time.Duration) {
	for _, s := range t.shares[:t.entered] {
		if delay > maxTarget {
			s.gate.meter.begin().end(s.gate.controller.timeout)
		}
	}
}

// Leave ends the request, and empties the Ticket for the next.
func (t *Ticket) Leave() {
	for _, s := range t.shares[:t.entered] {
		if s.overtook {
			s.gate.overtaking.Add(-s.weight)
		} else {
			s.gate.leave(s.weight)
		}
	}
	t.shares = t.shares[:0]
	t.entered = 0
}
