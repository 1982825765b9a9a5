package machine

import (
	"bytes"
	"encoding/binary"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/kv/stream"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// A row has the marks of so many shards, since a delivery changes many of them.
const (
	marksPerPage = 256
	markLen      = 16
)

var (
	replyNoFeed      = kv.ErrorReply("ERR the stream's shard does not have the feed yet, or no longer")
	replyBadDelivery = kv.ErrorReply("ERR malformed delivery")
)

// streamTotals is what the stream's shard keeps of a feed beside the marks. Both outlast the stream.
type streamTotals struct {
	entries, resets int64
	state           []byte // see stream.FeedCommand
}

func (t streamTotals) append(b []byte) []byte {
	return wire.AppendBytes(wire.AppendUvarints(b, uint64(t.entries), uint64(t.resets)), t.state)
}

func readTotals(r *wire.Reader) streamTotals {
	return streamTotals{int64(r.Uvarint()), int64(r.Uvarint()), r.Bytes()}
}

// getTotals returns zeros for a missing row.
func getTotals(r Reader, row []byte) streamTotals {
	value, _ := r.Get(row)
	return readTotals(wire.NewReader(value))
}

func (m *Machine) markPages() int { return (len(m.state.Shards) + marksPerPage - 1) / marksPerPage }

// marks has copies of the pages that a delivery needs.
type marks struct {
	prefix []byte
	pages  [][]byte
}

func (k marks) row(page int) []byte { return append(bytes.Clone(k.prefix), byte(page)) }

// advance appends the entries of a run that its mark has not passed, and moves the mark.
func (k marks) advance(r Reader, run *feed.Run, entries []feed.Entry) (_ []feed.Entry, err error) {
	page := int(run.Shard) / marksPerPage
	if k.pages[page] == nil {
		stored, _ := r.Get(k.row(page))
		k.pages[page] = make([]byte, marksPerPage*markLen)
		copy(k.pages[page], stored)
	}
	b := k.pages[page][run.Shard%marksPerPage*markLen:]
	mark := feed.Position{Epoch: binary.BigEndian.Uint64(b), Offset: binary.BigEndian.Uint64(b[8:])}
	entries, mark, err = run.AppendFresh(entries, mark)
	binary.BigEndian.PutUint64(b, mark.Epoch)
	binary.BigEndian.PutUint64(b[8:], mark.Offset)
	*run = feed.Run{Shard: run.Shard, Position: mark}
	return entries, err
}

func (k marks) store(tx Tx) {
	for page, value := range k.pages {
		if value != nil {
			tx.Put(k.row(page), value)
		}
	}
}

// deliver executes a command of a relay in the stream's shard. It stores the marks, and returns the writes
// that must go with them. kv.OpFeed is answered with the marks, and kv.OpTrimFeed as a stream.FeedCommand.
func (m *Machine) deliver(tx Tx, s shard.ID, env kv.Env, c kv.Command) (kv.Reply, []kv.Write) {
	r := wire.NewReader(c.Args[1])
	d := feed.ReadDelivery(r, len(m.state.Shards))
	if r.Close() != nil || c.Op == kv.OpTrimFeed && len(d.Runs) > 0 {
		return replyBadDelivery, nil
	}
	o := m.findOutbox(s, d.ID)
	if o == nil || o.feed == nil || !o.feed.IsStream(c.DB, c.Args[0]) {
		return replyNoFeed, nil
	}
	var entries []feed.Entry
	if v, found := m.reads.Get(c.DB, c.Args[0]); c.Op == kv.OpFeed && (!found || kv.Expired(v, m.clock)) {
		entries = append(entries, feed.Deleted) // A new stream always begins with a reset.
	}
	k := marks{m.feedPlace(s, marksRow, d.ID), make([][]byte, m.markPages())}
	for i := range d.Runs {
		var err error
		if entries, err = k.advance(tx, &d.Runs[i], entries); err != nil {
			return replyBadDelivery, nil
		}
	}
	entries, resets := feed.MergeResets(entries)
	row := m.feedPlace(s, totalsRow, d.ID)
	totals := getTotals(tx, row)
	write := stream.FeedCommand(o.feed, totals.state, entries)
	write.Large = c.Large
	reply, writes := env.Exec(&m.reads, write)
	switch {
	case reply.Kind == kv.Error:
		return reply, nil
	case c.Op == kv.OpTrimFeed:
		return reply, writes
	}
	k.store(tx)
	tx.Put(row, streamTotals{totals.entries + int64(len(entries)), totals.resets + resets, reply.Items[0].Data}.append(nil))
	return kv.BulkReply(d.Append(nil)), writes
}
