package precheck

import (
	"sync"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

const (
	// maxBacklog is how many bytes of changes may be unsent during the copy. Afterwards
	// the limit halves with each chunk, until the backlog is small enough to freeze.
	maxBacklog = 4 * machine.ChunkBytes
	// stallTimeout is how long writers wait for a recipient that makes no progress.
	stallTimeout = 2 * time.Second
)

// Throttle knows how far the recipients of a donor's shards are. The zero value is
// ready, and safe for concurrent use.
type Throttle struct {
	mu    sync.Mutex
	moves map[shard.ID]move
}

type move struct {
	journal  uint64
	sent     uint64 // the highest offset handed out
	limit    uint64 // of the backlog
	deadline time.Time
}

// Sent notes a chunk that the donor has handed out.
func (t *Throttle) Sent(c machine.Chunk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !c.Live {
		delete(t.moves, c.Shard)
		return
	}
	m := t.moves[c.Shard]
	switch same := m.journal == c.Next.Journal; {
	case same && c.Next.Offset <= m.sent:
		return // no progress
	case !same || time.Now().After(m.deadline):
		m.limit = c.Backlog + maxBacklog
	case m.limit > maxBacklog:
		// A backlog from an outage may take long to send. Writers get half the rate meanwhile.
		m.limit -= min((c.Next.Offset-m.sent+1)/2, m.limit-maxBacklog)
		m.limit = min(m.limit, c.Backlog+maxBacklog)
	case c.From.Phase == migrate.CatchUp:
		m.limit /= 2
	}
	if t.moves == nil {
		t.moves = map[shard.ID]move{}
	}
	t.moves[c.Shard] = move{c.Next.Journal, c.Next.Offset, m.limit, time.Now().Add(stallTimeout)}
}

// Holds says whether writes to a shard with this journal must wait.
func (t *Throttle) Holds(s shard.ID, j migrate.Journal) bool {
	if j.ID == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.moves[s]
	return m.journal == j.ID && j.End >= m.sent+m.limit && time.Now().Before(m.deadline)
}
