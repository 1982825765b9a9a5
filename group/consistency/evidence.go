package consistency

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"shardkv/internal/shard"
)

// Hashes maps the shards that a replica holds to their hashes.
type Hashes map[shard.ID]string

// Mismatch is one comparison in which a replica differed.
type Mismatch struct {
	Pin    string // identifies the comparison
	Index  uint64
	Shard  shard.ID
	Own    string // the replica's hash
	Others string // the majority's hash
}

// Evidence shows that a replica differed at two successive indexes.
type Evidence struct {
	Term uint64 // of the leader that compared
	By   [2]Mismatch
}

var errEvidence = errors.New("the evidence does not match the hashes that this replica reported")

// History holds the hashes that a replica has reported lately.
type History struct {
	mu      sync.Mutex
	replies []reply
}

// Add records the reply to one comparison.
func (h *History) Add(pin string, index uint64, hashes Hashes) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.replies = append(h.replies, reply{pin: pin, index: index, hashes: hashes})
	h.replies = h.replies[max(0, len(h.replies)-maxPins):]
}

// Verify accepts evidence of the current term that quotes two recorded replies.
func (h *History) Verify(e Evidence, term uint64) error {
	if e.Term != term {
		return fmt.Errorf("%w: of term %d, now it is %d", errEvidence, e.Term, term)
	}
	if e.By[0].Index >= e.By[1].Index || e.By[0].Shard != e.By[1].Shard {
		return errEvidence
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range e.By {
		quoted := func(r reply) bool { return r.pin == m.Pin && r.index == m.Index && r.hashes[m.Shard] == m.Own }
		if m.Own == m.Others || !slices.ContainsFunc(h.replies, quoted) {
			return errEvidence
		}
	}
	return nil
}
