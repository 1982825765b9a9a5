// Package walkscope limits a request's walks over the keys to some shards.
package walkscope

import (
	"context"

	"shardkv/internal/shard"
)

// Shards says for each shard whether a walk covers it. nil covers all.
type Shards []bool

// Has says whether a shard is covered.
func (s Shards) Has(id shard.ID) bool { return s == nil || s[id] }

// Leader is a part of a client port's backend.
type Leader interface {
	// Leaders returns the id of each shard's leader. It fails if any shard stays
	// without one, since a walk over all masters would then miss its keys.
	Leaders(ctx context.Context) ([]string, error)
}

// LedBy returns the shards of one leader.
func LedBy(node string, leaders []string) Shards {
	led := make(Shards, len(leaders))
	for id, leader := range leaders {
		led[id] = leader == node
	}
	return led
}
