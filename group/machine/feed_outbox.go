package machine

import (
	"encoding/binary"
	"errors"
	"slices"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// recordBytes bounds the records of one entry, which long keys in many feeds would multiply. A reset
// takes the place of further ones. It is part of the log's format.
const recordBytes = 32 << 20

// outbox is a feed.Outbox in memory. Unlike the change stream, its records depend on the log alone.
type outbox struct {
	feed.Outbox
	shard shard.ID
	feed  *feed.Feed // nil once it is dropped

	open    feed.Builder // the records of the entry at hand
	unsaved bool         // it is in feeds.unsaved
	stale   bool         // its row must be written
}

func (m *Machine) blockRow(o *outbox, offset uint64) []byte {
	return binary.BigEndian.AppendUint64(m.feedPlace(o.shard, blockRow, o.ID), offset)
}

// follows says whether a key may get records in an outbox.
func (o *outbox) follows(db uint8, key []byte) bool {
	return o.State != feed.Stopped && (o.feed.Matches(db, key) || o.feed.IsStream(db, key))
}

// followed says whether a key may get records in any outbox of its shard.
func (m *Machine) followed(s shard.ID, db uint8, key []byte) bool {
	return slices.ContainsFunc(m.outboxes(s), func(o *outbox) bool { return o.follows(db, key) })
}

// recordWrite records the events of a write that was decided at a log time, and the expiry of what it replaces.
func (m *Machine) recordWrite(tx Tx, s shard.ID, w *kv.Write, at int64) {
	if len(w.Events) == 0 {
		return
	}
	events := w.Events
	unread := m.due[s] != 0 // A shard without hints has no key with an expiry.
	for _, o := range m.outboxes(s) {
		if !o.follows(w.DB, w.Key) {
			continue
		}
		if unread {
			unread = false
			if old, found := newRows(tx, s, m.state.Shards[s].Birth, m.generations(s)).Get(w.DB, w.Key); found && kv.Expired(old, at) {
				events = slices.Concat(old.ExpiryEvents(), events)
			}
		}
		m.addEvents(tx, o, w.DB, w.Key, events, len(w.Events) == kv.MaxEvents)
	}
}

// recordEvents adds the events of a key that is removed without a write to the outboxes that follow it.
func (m *Machine) recordEvents(tx Tx, s shard.ID, db uint8, key []byte, events []kv.Event) {
	for _, o := range m.outboxes(s) {
		if o.follows(db, key) {
			m.addEvents(tx, o, db, key, events, false)
		}
	}
}

// addEvents adds the events that an outbox wants of a key that it follows. incomplete says that the key has had others too.
func (m *Machine) addEvents(tx Tx, o *outbox, db uint8, key []byte, events []kv.Event, incomplete bool) {
	switch {
	case o.feed.IsStream(db, key):
		if incomplete || slices.ContainsFunc(events, feed.EndsStream) {
			m.addRecord(tx, o, feed.Deleted)
		}
	case !m.feeds.shards[o.shard].list.HasStream(db, key):
		for _, e := range events {
			if e = feed.Shown(e); o.feed.Wants(e) {
				m.addRecord(tx, o, feed.Entry{Event: e, Text: key})
			}
		}
		if incomplete {
			m.addRecord(tx, o, feed.Lost)
		}
	}
}

// recordFlush follows the flush of a database that had keys in a shard.
func (m *Machine) recordFlush(tx Tx, s shard.ID, db uint8) {
	for _, o := range m.outboxes(s) {
		switch {
		case o.State == feed.Stopped:
		case o.feed.DB == db:
			m.addRecord(tx, o, feed.Flush)
		case o.feed.StreamDB == db && m.shardOf(o.feed.Key) == s:
			m.addRecord(tx, o, feed.Deleted)
		}
	}
}

func (m *Machine) addRecord(tx Tx, o *outbox, e feed.Entry) {
	if m.feeds.recorded >= recordBytes && !e.IsReset() {
		e = feed.Lost
	}
	if o.open.Full() {
		m.storeBlock(tx, o)
	}
	m.feeds.recorded += o.open.Add(m.clock, e)
	m.willSave(o)
}

// storeBlock ends the open block. While the group's outboxes exceed the feed's size, older blocks make room
// for it. The stream sees that as a gap. To drop the newest instead could lose a write after its reset was read.
func (m *Machine) storeBlock(tx Tx, o *outbox) {
	block := o.open.Take()
	if block == nil {
		return
	}
	backlogs, size := m.backlogs(), int64(block.Size())
	backlogs[o.ID] += size
	for freed := int64(0); backlogs[o.ID] > o.feed.Size && o.Bytes() > 0 && freed < 2*size; {
		freed += m.dropBlock(tx, o)
	}
	tx.Put(m.blockRow(o, o.Next), block)
	o.Next += block.Size()
}

// backlogs returns the bytes in the served shards' outboxes, by feed.
func (m *Machine) backlogs() map[uint64]int64 {
	if m.feeds.backlogs == nil {
		m.feeds.backlogs = map[uint64]int64{}
		for s := range m.servedFeeds {
			for _, o := range m.outboxes(s) {
				m.feeds.backlogs[o.ID] += o.Bytes()
			}
		}
	}
	return m.feeds.backlogs
}

// servedFeeds yields the feeds of each served shard.
func (m *Machine) servedFeeds(yield func(shard.ID, *shardFeeds) bool) {
	for s := range m.feeds.shards {
		if m.state.Shards[s].Status.Serves() && !yield(shard.ID(s), &m.feeds.shards[s]) {
			return
		}
	}
}

var errNoBlock = errors.New("a block of an outbox is missing")

// dropBlock deletes the oldest block of a served shard's outbox, and returns its size.
func (m *Machine) dropBlock(tx Tx, o *outbox) int64 {
	row := m.blockRow(o, o.First)
	block, found := tx.Get(row)
	if !found {
		fail(tx, unknownRow(row, errNoBlock))
	}
	deleteSized(tx, row, int64(len(block)))
	size := min(int64(feed.Block(block).Size()), o.Bytes())
	m.backlogs()[o.ID] -= size
	o.First += uint64(size)
	m.outboxChanged(o)
	return size
}

// EncodeRelayed makes the entry that deletes the blocks which a stream has. marks is the reply to a FeedView.Delivery.
func EncodeRelayed(stamp int64, marks feed.Delivery) []byte {
	return marks.Append(head(Relayed, stamp, 0))
}

// trimOutboxes applies a Relayed entry. Each delivery begins at the oldest blocks, which bounds the work.
func (m *Machine) trimOutboxes(tx Tx, marks feed.Delivery) migrate.Outcome {
	for _, mark := range marks.Runs {
		o := m.findOutbox(mark.Shard, marks.ID)
		if o == nil || !m.state.Shards[mark.Shard].Status.Serves() { // A frozen shard must not change.
			continue
		}
		for relayed := o.Confirm(mark.Position); o.First < relayed; {
			m.dropBlock(tx, o)
		}
		m.outboxChanged(o)
	}
	return migrate.Done
}

// outboxChanged follows any change of a feed.Outbox but that of Next.
func (m *Machine) outboxChanged(o *outbox) {
	o.stale = true
	m.willSave(o)
}

func (m *Machine) willSave(o *outbox) {
	if !o.unsaved {
		o.unsaved = true
		m.feeds.unsaved = append(m.feeds.unsaved, o)
	}
}

// saveOutboxes stores what an entry has done to outboxes, with one block for each as a rule.
func (m *Machine) saveOutboxes(tx Tx) {
	for _, o := range m.feeds.unsaved {
		m.storeBlock(tx, o)
		if o.stale {
			tx.Put(m.feedPlace(o.shard, outboxRow, o.ID), o.Append(m.slab.take(5*binary.MaxVarintLen64)))
		}
		o.stale = false
		o.unsaved = false
		m.republish(o)
	}
	m.feeds.unsaved = m.feeds.unsaved[:0]
	m.feeds.recorded = 0
}
