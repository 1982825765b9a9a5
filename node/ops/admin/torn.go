package admin

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"shardkv/group"
	"shardkv/internal/adminapi"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
)

var tornKeysCall = peercall.New(transport.KindTornKeys, peercall.Wire(appendShare, readShare), peercall.Wire(appendTorn, readTorn))

// ServeKeyChecks has this node look for torn keys in its replicas when another asks.
func (a *Service) ServeKeyChecks(replica func(shard.GID) *group.Group) {
	tornKeysCall.Handle(a.net, func(ctx context.Context, _ string, part share) (adminapi.Torn, error) {
		return findTorn(ctx, replica(part.gid), part)
	})
}

// share is every step-th shard of a group, from the first on.
type share struct {
	gid         shard.GID
	first, step int
}

func appendShare(b []byte, part share) []byte {
	return wire.AppendUvarints(b, uint64(part.gid), uint64(part.first), uint64(part.step))
}

func readShare(r *wire.Reader) share {
	return share{shard.ReadGID(r), r.Int(shard.MaxShards), r.Int(shard.MaxShards)}
}

func findTorn(ctx context.Context, g *group.Group, part share) (torn adminapi.Torn, err error) {
	if g == nil {
		return torn, errors.New("the replica is not open")
	}
	_, view, _ := g.Published()
	for s := part.first; s < view.Shards() && err == nil; s += max(part.step, 1) {
		err = g.TornKeys(ctx, shard.ID(s), func(key kv.Key, t kv.Type) {
			torn.Count++
			if len(torn.Keys) < adminapi.MaxTornKeys {
				torn.Keys = append(torn.Keys, adminapi.TornKey{Shard: s, DB: uint8(kv.DBNumber(key.DB)), Key: key.Name, Type: t.String()})
			}
		})
	}
	return torn, err
}

func appendTorn(b []byte, torn adminapi.Torn) []byte {
	b = wire.AppendUvarints(b, uint64(torn.Count), uint64(len(torn.Keys)))
	for _, k := range torn.Keys {
		b = append(binary.AppendUvarint(b, uint64(k.Shard)), k.DB)
		b = wire.AppendString(wire.AppendString(b, k.Key), k.Type)
	}
	return b
}

func readTorn(r *wire.Reader) adminapi.Torn {
	torn := adminapi.Torn{Count: int64(r.Int(math.MaxInt))}
	for range r.Int(adminapi.MaxTornKeys) {
		torn.Keys = append(torn.Keys, adminapi.TornKey{Shard: r.Int(shard.MaxShards), DB: r.Byte(), Key: r.String(), Type: r.String()})
	}
	return torn
}

// tornKeys divides the shards of a group among the replicas that were compared, so that each key is read once.
func (v view) tornKeys(ctx context.Context, gid shard.GID, replicas []*pinned) (all adminapi.Torn) {
	replicas = slices.DeleteFunc(slices.Clone(replicas), func(r *pinned) bool { return r.err != nil })
	found := make([]adminapi.Torn, len(replicas))
	var wg sync.WaitGroup
	for i := range replicas {
		wg.Go(func() {
			found[i] = v.checkShare(ctx, share{gid, i, len(replicas)}, slices.Concat(replicas[i:], replicas[:i]))
		})
	}
	wg.Wait()
	for _, torn := range found {
		addTorn(&all, torn)
	}
	return all
}

// checkShare asks the replicas in turn until one answers.
func (v view) checkShare(ctx context.Context, part share, replicas []*pinned) adminapi.Torn {
	why := "its nodes have stopped answering"
	for _, r := range replicas {
		torn, err := tornKeysCall.Ask(ctx, v.net, r.node, part)
		switch {
		case err == nil:
			return torn
		case ctx.Err() != nil:
			why = "the time ran out; give a longer --timeout"
		case !errors.Is(err, transport.ErrNotSent):
			why = fmt.Sprintf("on %s: %v", v.peers.Name(r.node), err)
		}
	}
	return adminapi.Torn{Unchecked: []string{api.GroupName(part.gid) + ": " + why}}
}

// addTorn adds findings to a sum, which stays sorted and bounded.
func addTorn(sum *adminapi.Torn, more adminapi.Torn) {
	sum.Count += more.Count
	sum.Keys = append(sum.Keys, more.Keys...)
	slices.SortFunc(sum.Keys, func(a, b adminapi.TornKey) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Key, b.Key)) })
	sum.Keys = sum.Keys[:min(len(sum.Keys), adminapi.MaxTornKeys)]
	sum.Unchecked = append(sum.Unchecked, more.Unchecked...)
	slices.Sort(sum.Unchecked)
	sum.Unchecked = slices.Compact(sum.Unchecked)
}
