package inspect

import (
	"context"
	"encoding/binary"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
)

// ShardReport is what one replica holds of each shard.
type ShardReport struct {
	Config  uint64 // newest config applied
	Leading bool   // then counts and progress are known
	Shards  []Shard
}

// Shard is one shard on one replica; absent ones are not listed.
type Shard struct {
	Shard  shard.ID
	Status migrate.Status
	Num    uint64    // of the config at which the status began
	Peer   shard.GID // whom it is pulled from, or handed to
	Keys   int64     // estimates, of the leader only
	Bytes  int64
	Pull   *driver.Progress // of the leader's pull or drop, if there is one

	// Only SizesOf sets these.
	SizeKnown  bool    // Keys and Bytes are up to date
	Inherited  float64 // a guess at the fraction of the shard that was pulled and is not in Pull.Bytes
	CatchingUp bool    // only changes are left to pull
	Rate       int64   // of the pull, in bytes per second
}

// ShardsOf asks a node what its replica of a group holds.
func (x *Service) ShardsOf(ctx context.Context, node string, gid shard.GID) (ShardReport, error) {
	r, err := x.Calls.Ask(ctx, node, transport.KindShards, rpc.GroupRequest(gid), x.shardsHere)
	return rpc.Decode(r, err, readShards)
}

func (s ShardReport) append(b []byte) []byte {
	b = wire.AppendBool(binary.AppendUvarint(b, s.Config), s.Leading)
	b = binary.AppendUvarint(b, uint64(len(s.Shards)))
	for _, h := range s.Shards {
		b = h.append(b)
	}
	return b
}

func (h Shard) append(b []byte) []byte {
	b = append(binary.AppendUvarint(b, uint64(h.Shard)), byte(h.Status))
	b = wire.AppendUvarints(b, h.Num, uint64(h.Peer), uint64(h.Keys), uint64(h.Bytes))
	b = wire.AppendBool(b, h.Pull != nil)
	if h.Pull != nil {
		g := h.Pull
		b = wire.AppendUvarints(b, uint64(g.From), g.Num, uint64(g.Bytes), uint64(g.Again))
		b = appendTime(appendTime(b, g.Started), g.Last)
		b = wire.AppendString(b, rpc.Clip(g.WaitsFor))
	}
	return b
}

func readShards(r *wire.Reader) ShardReport {
	s := ShardReport{Config: r.Uvarint(), Leading: r.Bool()}
	for range rpc.Count(r, 7, shard.MaxShards) {
		h := Shard{Shard: shard.ReadID(r), Status: migrate.Status(r.Byte()), Num: r.Uvarint(), Peer: shard.ReadGID(r)}
		h.Keys, h.Bytes = int64(r.Uvarint()), int64(r.Uvarint())
		if h.Status >= migrate.Statuses {
			r.Fail("status %d", h.Status)
		}
		if r.Bool() {
			g := driver.Progress{From: shard.ReadGID(r), Num: r.Uvarint(), Bytes: int64(r.Uvarint()), Again: int64(r.Uvarint())}
			g.Started, g.Last, g.WaitsFor = readTime(r), readTime(r), r.String()
			h.Pull = &g
		}
		s.Shards = append(s.Shards, h)
	}
	return s
}

// appendTime writes ms since the Unix epoch; 0 is the zero time.
func appendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return binary.AppendVarint(b, 0)
	}
	return binary.AppendVarint(b, t.UnixMilli())
}

func readTime(r *wire.Reader) time.Time {
	if ms := r.Varint(); ms != 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

func (x *Service) shardsHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	_, g, err := x.Calls.Named(r)
	if err != nil {
		return nil, err
	}
	return reportShards(g, time.Now()).append(nil), nil
}

// reportShards lists a replica's shards in ascending order.
func reportShards(g host.Group, asked time.Time) ShardReport {
	_, view, _ := g.Published()
	s := ShardReport{Config: view.Num(), Leading: g.Raft().Leading}
	progress := g.Progress()
	for id := range view.Shards() {
		h := view.Shard(shard.ID(id))
		if h.Status == migrate.Absent {
			continue
		}
		out := Shard{Shard: shard.ID(id), Status: h.Status, Num: h.Num, Peer: h.Peer}
		if s.Leading {
			n := g.Count(out.Shard)
			out.Keys, out.Bytes, out.SizeKnown = n.Keys, n.Bytes, n.Covers(asked)
			if got, ok := progress[out.Shard]; ok {
				out.Pull = &got
			}
		}
		s.Shards = append(s.Shards, out)
	}
	return s
}

// fractionUnit is the wire format's 1.0.
const fractionUnit = 1 << 20

// SizesOf is ShardsOf with up-to-date sizes, for which a leader may take half a
// second. It also sets the remaining fields, unless that call fails and ShardsOf stands in.
func (x *Service) SizesOf(ctx context.Context, node string, gid shard.GID) (ShardReport, error) {
	r, err := x.Calls.Ask(ctx, node, transport.KindSizes, rpc.GroupRequest(gid), x.sizesHere)
	if err != nil {
		return x.ShardsOf(ctx, node, gid)
	}
	s := readShards(r)
	for i := range s.Shards {
		s.Shards[i].SizeKnown, s.Shards[i].Inherited = r.Bool(), float64(r.Int(fractionUnit))/fractionUnit
		s.Shards[i].CatchingUp, s.Shards[i].Rate = r.Bool(), r.Varint()
	}
	return s, rpc.Finish(r)
}

func (x *Service) sizesHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	_, g, err := x.Calls.Named(r)
	if err != nil {
		return nil, err
	}
	asked, ready := time.Now(), g.Raft().Ready
	if ready {
		g.Recount(ctx)
	}
	_, _, tasks := g.Published()
	cursors := map[shard.ID]migrate.Cursor{}
	for _, t := range tasks {
		cursors[t.Shard] = t.Cursor
	}
	s := reportShards(g, asked)
	b := s.append(nil)
	for _, h := range s.Shards {
		first := cursors[h.Shard]
		if h.Pull != nil {
			first, h.Rate = h.Pull.First, h.Pull.Rate
		}
		inherited := uint64(machine.FractionCopied(first) * fractionUnit)
		if first.Begun() {
			inherited = max(inherited, 1) // 0 would say that the progress is exact.
		}
		b = binary.AppendUvarint(wire.AppendBool(b, ready && h.SizeKnown), inherited)
		b = binary.AppendVarint(wire.AppendBool(b, cursors[h.Shard].Phase == migrate.CatchUp), h.Rate)
	}
	return b, nil
}

// HasPassword asks a node whether its clients must authenticate.
func (x *Service) HasPassword(ctx context.Context, node string) (bool, error) {
	r, err := x.Calls.Ask(ctx, node, transport.KindHasPassword, rpc.NewRequest(0), x.hasPasswordHere)
	return rpc.Decode(r, err, (*wire.Reader).Bool)
}

func (x *Service) hasPasswordHere(_ context.Context, r *wire.Reader) ([]byte, error) {
	return wire.AppendBool(nil, x.Protected()), r.Close()
}
