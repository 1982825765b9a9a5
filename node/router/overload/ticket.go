package overload

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/internal/shard"
	"shardkv/node/router/deadline"
)

// Kind says how long a request waits at the gates.
type Kind uint8

const (
	// Ordinary waits for one timeout.
	Ordinary Kind = iota
	// LargeWrite is costly to send again, and waits for up to deadline.MaxTimeouts. Even a slow group has raised its limit by then.
	LargeWrite
	// Forwarded comes from another node, which would soon give it up in doubt. It goes back there after ForwardedWait.
	Forwarded
	// unparsed waits for one timeout, and then goes on to be parsed; see crowd.go.
	unparsed
)

// ForwardedWait returns how long a Forwarded request waits. The others look at their gate so often.
func (c *Controller) ForwardedWait() time.Duration { return c.timeout / 4 }

// Ticket is the admission of one connection's present request. The zero value needs no gate.
type Ticket struct {
	Kind  Kind
	Begun bool // an earlier request of its pipeline has run; Leave keeps this

	shares  []share
	entered int             // so many shares have passed their gate
	caller  context.Context // see SetCaller
}

// share is a request's part in one gate.
type share struct {
	key    gateKey
	weight int64
	gate   *gate
	size   *size
	waiter *waiter // nil unless it has waited
}

// Add notes work for a group, unless the request has been admitted. A shard without a group needs no turn.
func (t *Ticket) Add(group shard.GID, class Class, weight int) {
	if group == 0 || t.entered > 0 {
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

// TryEnter admits a request that need not wait. If it returns false, Enter or Leave must follow.
// All requests pass their gates in the same order, so that no two wait for each other.
func (c *Controller) TryEnter(t *Ticket) bool {
	slices.SortFunc(t.shares, func(a, b share) int {
		return cmp.Or(cmp.Compare(a.key.group, b.key.group), cmp.Compare(a.key.class, b.key.class))
	})
	for ; t.entered < len(t.shares); t.entered++ {
		s := &t.shares[t.entered]
		s.gate = c.gate(s.key)
		if s.size == nil {
			s.size = &s.gate.sizes[sizeOf(s.weight, t.Kind)]
		}
		if !s.gate.tryEnter(s.size, s.weight) {
			return false
		}
	}
	return true
}

// Enter waits for the request's turn in its other groups. If one refuses it, or ctx ends first, Enter returns
// that group. Leave must follow in any case.
func (c *Controller) Enter(ctx context.Context, t *Ticket) (refusedBy shard.GID, ok bool) {
	for began := time.Now(); !c.TryEnter(t); t.entered++ {
		s := &t.shares[t.entered]
		s.waiter = s.gate.join(s.size, s.weight, t.Begun || t.entered > 0)
		if c.await(ctx, s, t.Kind, began) {
			continue
		}
		if ctx.Err() == nil && (t.Kind == Ordinary || t.Kind == LargeWrite) {
			c.refusals.note(s.key.group)
		}
		return s.key.group, false
	}
	return 0, true
}

// await says whether a share is admitted. Its time counts from when the request began to wait, perhaps at another gate.
func (c *Controller) await(ctx context.Context, s *share, kind Kind, began time.Time) bool {
	for waited := c.ForwardedWait(); !s.waiter.await(ctx, began.Add(waited)); waited += c.ForwardedWait() {
		switch {
		case ctx.Err() != nil, kind == Forwarded:
			return s.gate.withdraw(s.waiter, false)
		case kind == Ordinary && s.gate.overloaded() && s.gate.passesOver(s.waiter):
			return s.gate.withdraw(s.waiter, false)
		case kind == Ordinary && waited > c.timeout/2 && !s.gate.overloaded():
			// The limit grows only as answers arrive, which for a slow group takes longer than a request can wait.
			return s.gate.withdraw(s.waiter, true)
		case kind != LargeWrite && waited >= c.timeout, waited >= deadline.MaxTimeouts*c.timeout:
			return s.gate.withdraw(s.waiter, false)
		}
	}
	return true
}

// SetCaller names the context whose cancellation means that the client has hung up. It changes when a request leaves its turn to the next.
func (t *Ticket) SetCaller(ctx context.Context) { t.caller = ctx }

// BeginWait implements budget.Observer. A request that waits for memory sends no slow messages, and all its like would
// be let in until they run out of time for it. So the gates time that wait as they do a message.
func (t *Ticket) BeginWait() (end func()) {
	start, shares := time.Now(), slices.Clone(t.shares[:t.entered])
	samples := make([]sample, len(shares))
	for i, s := range shares {
		samples[i] = s.gate.meter.begin()
	}
	return func() {
		for i, s := range shares {
			s.gate.noteWait(time.Since(start))
			samples[i].end(time.Since(start))
		}
	}
}

// Leave ends a request, and empties the Ticket for the next.
func (t *Ticket) Leave() {
	hungUp := t.caller != nil && t.caller.Err() == context.Canceled
	for i := range t.shares {
		s := &t.shares[i]
		if hungUp && s.waiter != nil {
			s.gate.controller.noteHangUp(s)
		}
		if hungUp && t.entered == len(t.shares) {
			s.gate.cut()
		}
		if i < t.entered {
			s.gate.leave(s.size, s.weight)
		}
	}
	clear(t.shares)
	*t = Ticket{Begun: t.Begun, shares: t.shares[:0]}
}
