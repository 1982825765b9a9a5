package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/store"
)

const (
	// maxPins bounds the comparisons that may be under way on a replica.
	maxPins = 8
	// compareStride is the distance of the indexes at which every replica's store
	// shows just what was applied by then, however entries came together
	// elsewhere: no transaction spans one.
	compareStride = 32
	// reachPause is the pause between two looks at how far a replica is.
	reachPause = 100 * time.Millisecond
	// PinWait is how long one may wait for the pins of other replicas before
	// asking for hashes.
	PinWait = 15 * time.Second
	// pinAge is how long a pin waits for its comparison. That never comes where the
	// replica answered late or is far behind, and what it pins takes disk space.
	pinAge = PinWait + 5*time.Second
	// hashStep is how many bytes of rows are hashed between two looks at the
	// time. To begin reading costs a walk over what the store holds in memory.
	hashStep = 1 << 20
)

var (
	errPinned = errors.New("too many comparisons are under way")
	errNoPin  = errors.New("the comparison is not known here, or was given up")
)

// Comparable returns the first index from index on at which all replicas can be
// compared.
func Comparable(index uint64) uint64 {
	return (index + compareStride - 1) / compareStride * compareStride
}

// pins holds views for comparisons between replicas: each replica pins what it
// has applied, the comparison is made at the highest of those indexes if it is
// that of all, else at the next comparable one.
type pins struct {
	mu     sync.Mutex
	byName map[string]*pin
	closed bool // nothing is pinned any more
}

// pin is a view that waits for its comparison.
type pin struct {
	view  *store.View
	swept <-chan struct{} // closed once rows were swept that it may keep on the disk
	aged  *time.Timer
}

// Pin keeps everything from this replica's applied index on readable and
// returns a name for it and the index.
func (g *Group) Pin() (name string, index uint64, err error) {
	swept := g.swept.Next()
	v := g.store.Hold()
	if err = g.answer(v.Err()); err == nil {
		if name = rand.Text(); g.pins.add(name, &pin{view: v, swept: swept}) {
			return name, v.Index(), nil
		}
		err = errPinned
	}
	v.Close()
	return "", 0, err
}

func (p *pins) add(name string, pinned *pin) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.byName) >= maxPins {
		return false
	}
	if p.byName == nil {
		p.byName = make(map[string]*pin)
	}
	p.byName[name] = pinned
	pinned.aged = time.AfterFunc(pinAge, func() {
		if p.take(name) != nil {
			pinned.view.Close()
		}
	})
	return true
}

// take removes a pin and returns it, nil if it is not there.
func (p *pins) take(name string) *pin {
	p.mu.Lock()
	defer p.mu.Unlock()
	pinned := p.byName[name]
	if pinned != nil {
		pinned.aged.Stop()
		delete(p.byName, name)
	}
	return pinned
}

func (p *pins) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pinned := range p.byName {
		pinned.aged.Stop()
		pinned.view.Close()
	}
	p.byName, p.closed = nil, true
}

// ShardHash is the content of a shard on one replica at one log index.
type ShardHash struct {
	Shard  shard.ID
	Status migrate.Status
	Hash   string // hexadecimal
	Keys   int
	Lanes  int
}

// Hashes waits until this replica has applied index, that of the pin or a
// Comparable one above it, and hashes what it held of each shard then. A leader
// lengthens its log up to there. The pin is let go.
func (g *Group) Hashes(ctx context.Context, pin string, index uint64) ([]ShardHash, error) {
	return g.hashes(ctx, pin, index, Span{Last: shard.MaxShards - 1}, func(int, time.Duration, <-chan struct{}) {})
}

// hashes is Hashes for a span. After each step of work it tells pace what it
// took; pace may wait, until swept is closed at most.
func (g *Group) hashes(ctx context.Context, pin string, index uint64, span Span, pace func(bytes int, took time.Duration, swept <-chan struct{})) (list []ShardHash, err error) {
	pinned := g.pins.take(pin)
	if pinned == nil {
		return nil, errNoPin
	}
	defer pinned.view.Close()
	if err := g.reach(ctx, index); err != nil {
		return nil, err
	}
	begun := time.Now()
	v, err := g.store.ViewAt(index)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	pinned.view.Close() // v stands alone, and what the pin holds is in memory
	view, err := machine.LoadView(g.cfg.Machine, v)
	if err = cmp.Or(v.Err(), err); err != nil {
		return nil, g.answer(err)
	}
	h := machine.NewHasher(view, span.First, span.Last, span.Part)
	for done := false; !done; begun = time.Now() {
		var n int
		n, done = h.Step(v, hashStep)
		if pace(n, time.Since(begun), pinned.swept); ctx.Err() != nil {
			return nil, errors.Join(ctx.Err(), g.ctx.Err())
		}
	}
	for _, sum := range h.Sums() {
		list = append(list, ShardHash{sum.Shard, sum.Status, hex.EncodeToString(sum.Hash[:]), sum.Keys, sum.Lanes})
	}
	return list, g.answer(v.Err())
}

// reach waits until index is applied here; while this replica leads and its log
// ends before, it adds ticks.
func (g *Group) reach(ctx context.Context, index uint64) error {
	for {
		if st := g.replica.Status(); st.Ready && st.LastLog < index {
			if g.advanceClock(ctx) == nil {
				continue
			}
		}
		wait, cancel := context.WithTimeout(ctx, reachPause)
		err := g.replica.WaitApplied(wait, index)
		over := wait.Err() != nil
		cancel()
		if err == nil || !over || ctx.Err() != nil {
			return err
		}
	}
}
