package rpc

import (
	"encoding/binary"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// AppendVitals encodes a node's clock and disk.
func AppendVitals(b []byte, v group.Vitals) []byte {
	b = binary.AppendVarint(b, v.Wall)
	b = binary.AppendUvarint(b, uint64(v.Disk.Free))
	return wire.AppendBool(wire.AppendBool(wire.AppendBool(b, v.Disk.Short), v.Disk.Full), v.Disk.Hangs)
}

// ReadVitals decodes a node's clock and disk.
func ReadVitals(r *wire.Reader) group.Vitals {
	return group.Vitals{Wall: r.Varint(), Disk: group.Disk{Free: int64(r.Uvarint()), Short: r.Bool(), Full: r.Bool(), Hangs: r.Bool()}}
}

// AppendAssent encodes a group's consent to join.
func AppendAssent(b []byte, a ctrler.Assent) []byte {
	return wire.AppendBool(a.Assent.Append(b), a.AutoJoin)
}

// ReadAssent decodes a group's consent to join.
func ReadAssent(r *wire.Reader) ctrler.Assent {
	return ctrler.Assent{Assent: placement.ReadAssent(r), AutoJoin: r.Bool()}
}

// AppendHashes encodes the hashes of shards.
func AppendHashes(b []byte, list []group.ShardHash) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, h := range list {
		b = append(binary.AppendUvarint(b, uint64(h.Shard)), byte(h.Status))
		b = wire.AppendString(b, h.Hash)
		b = binary.AppendUvarint(b, uint64(h.Keys))
		b = binary.AppendUvarint(b, uint64(h.Lanes))
	}
	return b
}

// ReadHashes decodes the hashes of shards.
func ReadHashes(r *wire.Reader) []group.ShardHash {
	var list []group.ShardHash
	for range Count(r, 5, shard.MaxShards) {
		h := group.ShardHash{Shard: shard.ReadID(r), Status: migrate.Status(r.Byte()), Hash: r.String(), Keys: r.Int(1 << 40), Lanes: r.Int(1 << 40)}
		if h.Status >= migrate.Statuses {
			r.Fail("status %d", h.Status)
		}
		list = append(list, h)
	}
	return list
}

// PullRequest asks a replica for chunks of shards.
type PullRequest struct {
	GID      shard.GID
	Epoch    uint64 // of the group that is meant
	MaxBytes int    // of the pieces together, more or less
	Places   []migrate.Place
}

// Append encodes the request.
func (p PullRequest) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, uint64(p.GID), p.Epoch, uint64(p.MaxBytes))
	return migrate.AppendPlaces(b, p.Places)
}

// ReadPullRequest decodes the request.
func ReadPullRequest(r *wire.Reader) PullRequest {
	return PullRequest{shard.ReadGID(r), r.Uvarint(), int(min(r.Uvarint(), machine.ChunkBytes)), migrate.ReadPlaces(r)}
}

// HashRequest asks a replica for the hashes of a span.
type HashRequest struct {
	GID    shard.GID
	Server string
	Pin    string
	Index  uint64
	Span   group.Span
}

// Append encodes the request.
func (w HashRequest) Append(b []byte) []byte {
	b = wire.AppendString(binary.AppendUvarint(b, uint64(w.GID)), w.Server)
	b = binary.AppendUvarint(wire.AppendString(b, w.Pin), w.Index)
	for _, n := range []int{int(w.Span.First), int(w.Span.Last), w.Span.Part.Num, w.Span.Part.Of} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// ReadHashRequest decodes the request.
func ReadHashRequest(r *wire.Reader) HashRequest {
	w := HashRequest{GID: shard.ReadGID(r), Server: r.String(), Pin: r.String(), Index: r.Uvarint()}
	w.Span = group.Span{First: shard.ReadID(r), Last: shard.ReadID(r)}
	w.Span.Part = machine.Part{Num: r.Int(machine.MaxParts), Of: r.Int(machine.MaxParts)}
	if part := w.Span.Part; part.Num >= max(1, part.Of) {
		r.Fail("part %d of %d", part.Num, part.Of)
	}
	return w
}

// QuarantineRequest asks a diverged replica to stop.
type QuarantineRequest struct {
	GID    shard.GID
	Server string
	Charge group.Charge
}

// Append encodes the request.
func (a QuarantineRequest) Append(b []byte) []byte {
	b = wire.AppendString(binary.AppendUvarint(b, uint64(a.GID)), a.Server)
	b = binary.AppendUvarint(b, a.Charge.Term)
	for _, c := range a.Charge.By {
		b = binary.AppendUvarint(wire.AppendString(b, c.Pin), c.Index)
		b = binary.AppendUvarint(b, uint64(c.Shard))
		b = wire.AppendString(wire.AppendString(b, c.Own), c.Others)
	}
	return b
}

// ReadQuarantineRequest decodes the request.
func ReadQuarantineRequest(r *wire.Reader) QuarantineRequest {
	a := QuarantineRequest{GID: shard.ReadGID(r), Server: r.String()}
	a.Charge.Term = r.Uvarint()
	for i := range a.Charge.By {
		a.Charge.By[i] = group.Claim{Pin: r.String(), Index: r.Uvarint(), Shard: shard.ReadID(r), Own: r.String(), Others: r.String()}
	}
	return a
}
