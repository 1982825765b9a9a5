package inspect

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
)

// Some clients send INFO on every new connection, so these bounds are short.
const (
	keyspaceSampling = 50 * time.Millisecond
	keyspaceTimeout  = 500 * time.Millisecond
)

var errUncounted = errors.New("the leader has yet to count some shards")

// Keyspace estimates the keys of each database.
// It fails unless every owner's leader can tell.
func (x *Service) Keyspace(ctx context.Context) ([]DBStats, error) {
	ctx, cancel := context.WithTimeout(ctx, keyspaceTimeout)
	defer cancel()
	t := x.Calls.Table()
	gids := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Config.Owners, topology.Donors(t)))))
	parts := make([]keyspace, len(gids))
	var calls errgroup.Group
	for i, gid := range gids {
		calls.Go(func() error {
			r, err := x.Calls.Ask(ctx, t.Leaders[gid], transport.KindKeyspace, rpc.GroupRequest(gid), x.keyspaceHere)
			parts[i], err = rpc.Decode(r, err, readKeyspace)
			return err
		})
	}
	err := calls.Wait()
	var sum keyspace
	for _, part := range parts {
		for db := range part {
			sum[db].add(part[db])
		}
	}
	return sum[:], err
}

// DBStats counts the keys of a database and those that expire. MeanTTL is in ms.
type DBStats struct{ Keys, Expiring, MeanTTL int64 }

func (d *DBStats) add(o DBStats) {
	d.Keys, d.Expiring = d.Keys+o.Keys, d.Expiring+o.Expiring
	if o.Expiring > 0 {
		d.MeanTTL += int64(float64(o.MeanTTL-d.MeanTTL) * float64(o.Expiring) / float64(d.Expiring))
	}
}

type keyspace [kv.Databases]DBStats

func (k *keyspace) encode() (b []byte) {
	end := len(k)
	for end > kv.LowDatabases && k[end-1] == (DBStats{}) { // the message always has the low ones
		end--
	}
	for _, db := range k[:end] {
		b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, db.Keys), db.Expiring), db.MeanTTL)
	}
	return b
}

func readKeyspace(r *wire.Reader) (k keyspace) {
	for db := 0; db < kv.LowDatabases || db < len(k) && r.Len() > 0; db++ {
		k[db] = DBStats{r.Varint(), r.Varint(), r.Varint()}
	}
	return k
}

func (x *Service) keyspaceHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	_, g, err := x.Calls.Named(r)
	if err != nil {
		return nil, err
	}
	if !g.Raft().Ready {
		return nil, &rpc.NotLeaderError{}
	}
	ctx, cancel := context.WithTimeout(ctx, keyspaceSampling)
	defer cancel()
	g.Recount(ctx)
	_, view, _ := g.Published()
	sum, now := keyspace{}, x.Steady()
	for s := range shard.ID(view.Shards()) {
		if !view.Shard(s).Status.Serves() {
			continue
		}
		count := g.Count(s)
		if count == (group.Count{}) {
			return nil, errUncounted
		}
		for db, n := range count.Used() {
			sum[db].add(DBStats{n.Keys, n.Expiring, max(0, n.MeanExpiry-now)})
		}
	}
	return sum.encode(), nil
}
