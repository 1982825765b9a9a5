package group

import (
	"cmp"
	"context"
	"encoding/hex"
	"time"

	"shardkv/group/consistency"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

const (
	// reachPause is the pause between two looks at how far a replica is.
	reachPause = 100 * time.Millisecond
	// PinWait is how long one may wait for the pins of other replicas before
	// asking for hashes.
	PinWait = consistency.PinWait
)

// Comparable returns the first index from index on at which all replicas can be
// compared.
func Comparable(index uint64) uint64 { return consistency.Align(index) }

// Pin keeps everything from this replica's applied index on readable and
// returns a name for it and the index.
func (g *Group) Pin() (name string, index uint64, err error) { return g.hasher.Pin(g.sweeper.Swept()) }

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

// Span is the piece of a group's content that one comparison covers: the shards
// First to Last, the same part of each.
type Span struct {
	First, Last shard.ID
	Part        machine.Part
}

// HashSpan is Hashes for a span of shards, at the rate of the node's Throttle until a sweep
// ends: the disk space waits for it then. What it returns is remembered for a while: see Condemn.
func (g *Group) HashSpan(ctx context.Context, pin string, index uint64, span Span) ([]ShardHash, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)() // Close waits for open views
	list, err := g.hashes(ctx, pin, index, span, func(bytes int, took time.Duration, swept <-chan struct{}) {
		g.cfg.Compare.Read(bytes)
		g.cfg.Compare.Throttle.shared.Wait(ctx, bytes, took, swept)
	})
	if err == nil {
		g.hasher.Reported.Add(pin, index, byShard(list))
	}
	return list, err
}

func byShard(list []ShardHash) consistency.Hashes {
	hashes := consistency.Hashes{}
	for _, h := range list {
		hashes[h.Shard] = h.Hash
	}
	return hashes
}

// hashes is Hashes for a span; see consistency.Hasher.Hash.
func (g *Group) hashes(ctx context.Context, pin string, index uint64, span Span, pace consistency.Pace) (list []ShardHash, err error) {
	sums, err := g.hasher.Hash(ctx, pin, index, consistency.Span(span), pace)
	for _, sum := range sums {
		list = append(list, ShardHash{sum.Shard, sum.Status, hex.EncodeToString(sum.Hash[:]), sum.Keys, sum.Lanes})
	}
	return list, err
}

// TornKeys calls found for each key of a shard whose header disagrees with its rows on this
// replica. After an error the findings do not count.
func (g *Group) TornKeys(ctx context.Context, s shard.ID, found func(kv.Key, kv.Type)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)() // Close waits for open views
	rows, p, err := g.view()
	if err != nil {
		return err
	}
	defer rows.Close()
	err = consistency.TornKeys(ctx, p.View, &consistency.ReadAhead{View: rows}, s, found)
	return cmp.Or(g.answer(rows.Err()), err)
}

// reach waits until index is applied here; while this replica leads and its log
// ends before, it adds empty entries.
func (g *Group) reach(ctx context.Context, index uint64) error {
	for g.published.Load().Index < index {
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
	return nil
}
