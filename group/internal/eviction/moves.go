package eviction

import (
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// movesGap is the longest pause between two moves that belong together.
const movesGap = time.Minute

// moves tells whether a group is in a series of moves. Its share of a cache then says little: the
// first shard to arrive, or the last to leave, may hold most of the keys.
type moves struct {
	served   int
	settings uint64    // their number; new ones take effect at once
	last     time.Time // when a move was last seen
}

func (m *moves) underWay(view *machine.View, settings uint64) bool {
	served, pending := 0, false
	for s := range shard.ID(view.Shards()) {
		status := view.Shard(s).Status
		if status.Serves() {
			served++
		}
		pending = pending || status == migrate.Pulling || status == migrate.Leaving
	}
	switch {
	case settings != m.settings:
		m.last = time.Time{}
	case served != m.served, pending && !m.last.IsZero():
		m.last = time.Now()
	}
	m.served = served
	m.settings = settings
	return time.Since(m.last) < movesGap
}
