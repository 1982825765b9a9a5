package migrate

import (
	"encoding/binary"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const shardVersion = 1

// Append appends the encoding of h; equal shards have equal encodings.
func (h Shard) Append(b []byte) []byte {
	status := byte(h.Status)
	if h.Journal.ID != 0 {
		status |= hasJournal
	}
	b = append(b, shardVersion, status)
	b = binary.AppendUvarint(b, h.Num)
	b = binary.AppendUvarint(b, h.Birth)
	b = binary.AppendUvarint(b, uint64(h.Peer))
	b = binary.AppendUvarint(b, h.PeerEpoch)
	b = h.Cursor.Append(b)
	if j := h.Journal; j.ID != 0 {
		for _, v := range []uint64{j.ID, j.Start, j.End, j.Size, j.Limit} {
			b = binary.AppendUvarint(b, v)
		}
	}
	return b
}

// ReadShard reads what Append wrote.
func ReadShard(r *wire.Reader) Shard {
	r.Version(shardVersion, "shard state")
	h := Shard{Status: Status(r.Byte()), Num: r.Uvarint(), Birth: r.Uvarint()}
	h.Peer, h.PeerEpoch, h.Cursor = shard.ReadGID(r), r.Uvarint(), ReadCursor(r)
	if h.Status&hasJournal != 0 {
		h.Status &^= hasJournal
		h.Journal = Journal{ID: r.Uvarint(), Start: r.Uvarint(), End: r.Uvarint(), Size: r.Uvarint(), Limit: r.Uvarint()}
		if h.Journal.ID == 0 {
			r.Fail("shard of journal 0")
		}
	}
	if h.Status >= Statuses {
		r.Fail("shard of status %d", h.Status)
	}
	return h
}
