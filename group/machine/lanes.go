package machine

import (
	"bytes"
	"container/heap"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const (
	recordVersion = 1

	// maxReplies is how many bytes of replies a record holds, so that it fits a row:
	// a little more than the largest one alone. Beyond it none are remembered, and a
	// retry learns that the batch was executed but not its outcome. That takes many
	// INCRBYFLOAT of numbers with thousands of digits. From cluster version 2 on the
	// limit is kv.MaxWriteReply.
	maxReplies = kv.MaxValue + 1<<10
	// maxKept is how many of them stay in memory; more are read from the row again.
	maxKept = 512
)

// appendRecord appends the encoding of a record: version, seq, last, replies to
// the end.
func appendRecord(b []byte, rec shard.Record) []byte {
	b = append(b, recordVersion)
	b = binary.AppendUvarint(b, rec.Seq)
	b = binary.AppendVarint(b, rec.Last)
	return append(b, rec.Reply...)
}

// readRecord reads what appendRecord wrote; the reply aliases b.
func readRecord(b []byte) (shard.Record, error) {
	r := wire.NewReader(b)
	r.Version(recordVersion, "dedup record")
	rec := shard.Record{Seq: r.Uvarint(), Last: r.Varint(), Reply: r.Rest()}
	if r.Err() != nil {
		return rec, r.Err()
	}
	check := wire.NewReader(rec.Reply)
	readReplies(check)
	return rec, check.Close()
}

// record remembers an executed batch, in the table and as a row. known is the
// record of its lane, nil if there is none.
func (m *Machine) record(tx Tx, b *Batch, known *shard.Record, replies []kv.Reply) {
	var old shard.Record
	if known != nil {
		old = *known
	}
	rec := shard.Record{Seq: b.Seq, Last: m.age(old, b), Reply: old.Reply}
	if hasError(replies) {
		replies = legacyWording(m.version).replies(replies)
	}
	size := 0
	for i := range replies {
		size += replies[i].Size()
	}
	if size > kv.MaxWriteReply || size > maxReplies && m.version < version.Collections {
		size, replies = 0, nil
	}
	size += 1 + 2*binary.MaxVarintLen64 + 2
	value := appendRecord(m.slab.take(size), shard.Record{Seq: rec.Seq, Last: rec.Last})
	start := len(value)
	value = appendReplies(value, replies)
	if !bytes.Equal(value[start:], old.Reply) { // as a rule it is OK again
		rec.Reply = kept(value[start:])
	}
	tx.Put(m.laneRow(b.Shard, b.Lane), value)
	if known != nil {
		*known = rec
		return
	}
	m.dedup[b.Shard].Put(b.Lane, rec)
	heap.Push(&m.idle, idleLane{rec.Last, b.Lane, m.state.Shards[b.Shard].Birth, b.Shard})
}

// kept is what stays in memory of the encoded replies of a record: a copy, nil if
// they are long.
func kept(replies []byte) []byte {
	if len(replies) > maxKept {
		return nil
	}
	if bytes.Equal(replies, oneOK) {
		return oneOK
	}
	return slices.Clone(replies)
}

// oneOK is the replies to a lone SET. Records share it, so it is in the processor's cache.
var oneOK = appendReplies(nil, []kv.Reply{{Kind: kv.Status, Data: []byte("OK")}})

// remembered returns the replies to the newest batch of a lane.
func (m *Machine) remembered(tx Tx, b *Batch, rec *shard.Record) []kv.Reply {
	if rec.Reply != nil {
		return readReplies(wire.NewReader(rec.Reply))
	}
	row := m.laneRow(b.Shard, b.Lane)
	value, ok := tx.Get(row)
	if !ok {
		return nil // a fault of the disk: nothing of this transaction is answered
	}
	stored, err := readRecord(value)
	if !known(tx, row, err) {
		return nil
	}
	return readReplies(wire.NewReader(stored.Reply))
}

// age is the log time of a lane's last use. It takes in the stamp, since a
// retry with that stamp must find the record for as long as the stamp is above
// the horizon.
func (m *Machine) age(old shard.Record, b *Batch) int64 {
	return max(old.Last, m.clock, b.Stamp)
}

func (m *Machine) laneRow(s shard.ID, l shard.Lane) []byte {
	row := appendPrefix(m.slab.take(prefixLen+laneLen), laneRow, s, m.state.Shards[s].Birth)
	return appendLane(row, l)
}

// forget drops the tables of a shard from memory; its rows are garbage.
func (m *Machine) forget(s shard.ID) {
	m.dedup[s], m.lastID[s], m.tables[s] = shard.Dedup{}, 0, nil
	m.forgetTransactions(s)
	if m.feeds.shards != nil {
		m.feeds.shards[s] = shardFeeds{}
	}
}

// putLanes stores the dedup records of a chunk, which ReadChunk has checked.
func (m *Machine) putLanes(tx Tx, c Chunk) {
	for _, l := range c.Lanes {
		rec, _ := readRecord(l.Record)
		rec.Reply = kept(rec.Reply)
		m.dedup[c.Shard].Put(l.Lane, rec)
		tx.Put(m.laneRow(c.Shard, l.Lane), slices.Clone(l.Record))
	}
}

// watchLanes queues the lanes of a shard that begins to be served.
func (m *Machine) watchLanes(s shard.ID) {
	birth := m.state.Shards[s].Birth
	for l, rec := range m.dedup[s].All() {
		heap.Push(&m.idle, idleLane{rec.Last, l, birth, s})
	}
}

// unwatchLanes drops the lanes of shards that are served no more.
func (m *Machine) unwatchLanes() {
	m.idle = slices.DeleteFunc(m.idle, func(l idleLane) bool {
		h := m.state.Shards[l.shard]
		return !h.Status.Serves() || h.Birth != l.birth
	})
	heap.Init(&m.idle)
}
