// Package walkscope limits a request's walks over the keys to some shards. The limit travels
// in the context, because the interfaces between the client port and the router are released.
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

type key struct{}

// With returns a context whose walks cover only some shards.
func With(ctx context.Context, s Shards) context.Context { return context.WithValue(ctx, key{}, s) }

// From returns the shards that a request's walks cover.
func From(ctx context.Context) Shards {
	s, _ := ctx.Value(key{}).(Shards)
	return s
}
