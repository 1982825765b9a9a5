package precheck

import (
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
)

const (
	largeRows   = 1 << 15 // element rows of a Commit step
	longestRest = time.Second
)

// IsLarge says whether applying a batch may take so long that it must pass a Gate.
func IsLarge(b machine.EncodedBatch) bool {
	if b.Step != nil {
		return b.Step.Kind == txn.Commit && b.Step.ElementWrites() > largeRows
	}
	return b.Commands == 1 && b.Weight > kv.MaxWrite
}

// Gate admits large batches one at a time, with a rest after each, so that other
// commands wait for one at most. The zero value is open.
type Gate struct {
	mu     sync.Mutex
	inside int
	opens  time.Time
}

// Enter returns OK, after which Leave must follow, or the code that refuses the batch.
// A command goes back to its connection, so that it holds up no lane. One in doubt passes,
// since only the dedup table can answer it.
func (g *Gate) Enter(b machine.EncodedBatch) machine.Code {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.inside == 0 && !time.Now().Before(g.opens):
	case b.Step != nil:
		return machine.Throttled
	case !machine.ReadBatch(wire.NewReader(b.Data)).InDoubt:
		return machine.Locked
	}
	g.inside++
	return machine.OK
}

// Leave notes the end of a batch that entered at a time.
func (g *Gate) Leave(entered time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	g.opens = time.Now().Add(min(time.Since(entered)/2, longestRest))
}
