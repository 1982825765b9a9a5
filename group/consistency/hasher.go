package consistency

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/pins"
	"shardkv/store"
)

// hashStep is how many bytes of rows are hashed between two looks at the
// time. To begin reading costs a walk over what the store holds in memory.
const hashStep = 1 << 20

var (
	errPinned = errors.New("too many comparisons are under way")
	errNoPin  = errors.New("the comparison is not known here, or was given up")
)

// Replica is what a Hasher asks of the replica whose store it reads.
type Replica interface {
	// Reach waits until index is applied.
	Reach(ctx context.Context, index uint64) error
	// Answer returns err, or an error if the replica has failed. Damage stops the replica.
	Answer(err error) error
}

// Hasher is one replica's part in comparisons.
type Hasher struct {
	Replica  Replica
	Store    *store.Store
	Machine  machine.Config
	Reported History // of the comparisons that may lead to a charge

	pins pins.Table[string, pinnedView]
}

// Pace is told what a step of hashing took. It may wait, until swept is closed at most.
type Pace func(bytes int, took time.Duration, swept <-chan struct{})

// Pin keeps everything from the applied index on readable, and returns a name for it and the index.
func (h *Hasher) Pin(swept <-chan struct{}) (name string, index uint64, err error) {
	v := h.Store.Hold()
	if err := h.Replica.Answer(v.Err()); err != nil {
		v.Close()
		return "", 0, err
	}
	name, index = rand.Text(), v.Index()
	if !h.pins.Add(name, pinnedView{v, swept}, pinLimits) {
		return "", 0, errPinned
	}
	return name, index, nil
}

// Hash waits until index is applied, and hashes what a span held then. The pin is let go.
func (h *Hasher) Hash(ctx context.Context, pin string, index uint64, span Span, pace Pace) ([]machine.Sum, error) {
	pinned, ok := h.pins.Take(pin)
	if !ok {
		return nil, errNoPin
	}
	defer pinned.View.Close()
	if err := h.Replica.Reach(ctx, index); err != nil {
		return nil, err
	}
	begun := time.Now()
	v, err := h.Store.ViewAt(index)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	pinned.View.Close() // v stands alone, and what the pin holds is in memory
	view, err := machine.LoadView(h.Machine, v)
	if err = cmp.Or(v.Err(), err); err != nil {
		return nil, h.Replica.Answer(err)
	}
	rows := machine.NewHasher(view, span.First, span.Last, span.Part)
	for done := false; !done; begun = time.Now() {
		var n int
		n, done = rows.Step(v, hashStep)
		if pace(n, time.Since(begun), pinned.swept); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return rows.Sums(), h.Replica.Answer(v.Err())
}

// Close releases all pins.
func (h *Hasher) Close() { h.pins.Close() }
