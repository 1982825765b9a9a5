package machine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"shardkv/internal/feed"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// The places of a shard's rows of feeds begin with one of these.
const (
	feedListRow = 'l' // the feed.List
	outboxRow   = 'o' // id: a feed.Outbox; its Next may lag, since a write stores only the block
	blockRow    = 'b' // id offset: a feed.Block
	marksRow    = 'm' // id page: in the stream's shard, the marks of marksPerPage shards
	totalsRow   = 't' // id: in the stream's shard, its streamTotals
)

// feedRows is about how many rows a Feeds entry changes. A row counts once more for each KiB.
// It is part of the log's format.
const feedRows = 8192

// feeds is what a machine keeps of the feeds. It stays empty until a shard gets a list.
type feeds struct {
	shards   []shardFeeds // by shard; a copy has nothing here until it is complete
	unsaved  []*outbox    // that the entry at hand has changed
	recorded int          // bytes of its records

	backlogs map[uint64]int64 // by feed, of the served shards; nil = to be summed up again
	draft    *FeedView        // what the next view will show; nil = to be collected again
	view     *FeedView        // a copy of it; nil once that has changed
	loaded   feed.List        // the last that was read, which shards with the same list share
}

type shardFeeds struct {
	list     feed.List
	outboxes []*outbox // one for each feed of the list, and for each dropped one that has rows left
}

// feedPlace returns the row, or prefix of rows, of one of those kinds for a feed.
func feedPlace(b []byte, s shard.ID, birth uint64, kind byte, id uint64) []byte {
	return binary.BigEndian.AppendUint64(append(appendPrefix(b, feedRow, s, birth), kind), id)
}

func (m *Machine) feedPlace(s shard.ID, kind byte, id uint64) []byte {
	return feedPlace(m.slab.take(prefixLen+1+idLen+offsetLen), s, m.state.Shards[s].Birth, kind, id)
}

var checkFeedPlace = placeOfLength(1+idLen, 1+idLen+offsetLen)

func checkFeedRow(place, value []byte) (err error) {
	if err := checkFeedPlace(place); err != nil {
		return err
	}
	r := wire.NewReader(value)
	switch place[0] {
	case feedListRow:
		feed.ReadList(r)
	case outboxRow:
		feed.ReadOutbox(r)
	case blockRow:
		_, err = feed.Block(r.Rest()).AppendEntries(nil)
	case marksRow:
		r.Take(marksPerPage * markLen)
	case totalsRow:
		readTotals(r)
	default:
		err = fmt.Errorf("row of feeds of kind %q", place[0])
	}
	return cmp.Or(err, r.Close())
}

// feedsOf returns the feeds of a shard for a change.
func (m *Machine) feedsOf(s shard.ID) *shardFeeds {
	if m.feeds.shards == nil {
		m.feeds.shards = make([]shardFeeds, len(m.state.Shards))
	}
	return &m.feeds.shards[s]
}

func (m *Machine) outboxes(s shard.ID) []*outbox {
	if m.feeds.shards == nil {
		return nil
	}
	return m.feeds.shards[s].outboxes
}

func (m *Machine) findOutbox(s shard.ID, id uint64) *outbox {
	for _, o := range m.outboxes(s) {
		if o.ID == id {
			return o
		}
	}
	return nil
}

// feedsChanged follows a change of the lists, or of the shards that are served.
func (m *Machine) feedsChanged() {
	m.feeds.backlogs = nil
	m.feeds.draft = nil
	m.feeds.view = nil
	m.view = nil
}

// EncodeFeeds makes the entry that gives the served shards a list, unless they have a newer one. It also
// empties their stopped outboxes, and then removes or starts them. See FeedView.Wants.
func EncodeFeeds(stamp int64, list feed.List, random uint16) []byte {
	return binary.BigEndian.AppendUint16(list.Append(head(Feeds, stamp, 0)), random)
}

// setFeeds applies a Feeds entry. The lists go first, so that a long deletion does not delay them.
func (m *Machine) setFeeds(tx Tx, list feed.List, random uint16) migrate.Outcome {
	if m.version < version.Feeds {
		return migrate.Invalid
	}
	m.feedsChanged()
	encoded, budget := list.Append(nil), feedRows
	for s := range shard.ID(len(m.state.Shards)) {
		if m.feedsOf(s).list.Num < list.Num && m.state.Shards[s].Status.Serves() && budget > 0 {
			tx.Put(m.feedPlace(s, feedListRow, 0), encoded)
			m.adoptList(s, list)
			budget -= 1 + len(encoded)>>10 + 2*len(list.Feeds)
		}
	}
	for s := range shard.ID(len(m.state.Shards)) {
		for _, o := range slices.Clone(m.outboxes(s)) {
			if m.state.Shards[s].Status.Serves() && m.unsettled(o) && budget > 0 {
				budget = m.settle(tx, o, random, budget)
			}
		}
	}
	return migrate.Done
}

// adoptList gives each feed of a list an outbox, which begins stopped, and stops those of all others.
func (m *Machine) adoptList(s shard.ID, list feed.List) {
	sf := m.feedsOf(s)
	sf.list = list
	for _, f := range list.Feeds {
		if m.findOutbox(s, f.ID) == nil {
			sf.outboxes = append(sf.outboxes, &outbox{Outbox: feed.Outbox{ID: f.ID}, shard: s})
		}
	}
	for _, o := range sf.outboxes {
		o.feed = list.ByID(o.ID)
		if o.feed == nil {
			o.State = feed.Stopped
		}
		m.outboxChanged(o)
	}
	slices.SortFunc(sf.outboxes, func(a, b *outbox) int { return cmp.Compare(a.ID, b.ID) })
}

// stopOutboxes follows anything that may change a shard's keys without events. A leader starts them
// again once the shard serves clients, and their readers then get a reset.
func (m *Machine) stopOutboxes(s shard.ID) {
	for _, o := range m.outboxes(s) {
		if o.State != feed.Stopped {
			o.State = feed.Stopped
			m.outboxChanged(o)
		}
	}
}

// unsettled says whether settle has something to do.
func (m *Machine) unsettled(o *outbox) bool {
	return o.State == feed.Stopped && (o.Bytes() > 0 || o.feed == nil || !m.closed(o.shard))
}

// settle continues with a stopped outbox, and returns what is left of a budget of rows.
func (m *Machine) settle(tx Tx, o *outbox, random uint16, budget int) int {
	for o.Bytes() > 0 && budget > 0 {
		budget -= 1 + int(m.dropBlock(tx, o)>>10)
	}
	switch {
	case o.Bytes() > 0:
	case o.feed == nil:
		m.removeOutbox(tx, o)
	case !m.closed(o.shard):
		o.Start(m.clock, random)
		m.outboxChanged(o)
		m.addRecord(tx, o, feed.Start)
	}
	return budget - 2
}

// removeOutbox deletes the last rows of a dropped feed in a shard.
func (m *Machine) removeOutbox(tx Tx, o *outbox) {
	sf := m.feedsOf(o.shard)
	sf.outboxes = slices.DeleteFunc(sf.outboxes, func(other *outbox) bool { return other == o })
	o.stale = false
	tx.Delete(m.feedPlace(o.shard, outboxRow, o.ID))
	totals := m.feedPlace(o.shard, totalsRow, o.ID)
	if _, hasMarks := tx.Get(totals); hasMarks {
		tx.Delete(totals)
		for page := range m.markPages() {
			tx.Delete(append(m.feedPlace(o.shard, marksRow, o.ID), byte(page)))
		}
	}
}

// loadAllFeeds costs a group without feeds one seek.
func (m *Machine) loadAllFeeds(r Reader) (err error) {
	if m.version < version.Feeds || !hasRows(r, []byte{feedRow}) {
		return nil
	}
	for s, h := range m.state.Shards {
		if h.Status != migrate.Absent && h.Status != migrate.Pulling {
			err = cmp.Or(err, m.loadFeeds(r, shard.ID(s)))
		}
	}
	return err
}

// loadFeeds reads the list and the outboxes of a complete copy.
func (m *Machine) loadFeeds(r Reader, s shard.ID) error {
	row := m.feedPlace(s, feedListRow, 0)
	encoded, found := r.Get(row)
	if !found {
		return nil
	}
	lr := wire.NewReader(encoded)
	if list := feed.ReadList(lr); !bytes.Equal(encoded, m.feeds.loaded.Append(nil)) {
		m.feeds.loaded = list
	}
	sf, err := m.feedsOf(s), lr.Close()
	sf.list = m.feeds.loaded
	prefix := append(row[:prefixLen:prefixLen], outboxRow)
	r.Scan(prefix, prefix, func(_, value []byte) bool {
		vr := wire.NewReader(value)
		o := &outbox{Outbox: feed.ReadOutbox(vr), shard: s}
		o.feed = sf.list.ByID(o.ID)
		sf.outboxes = append(sf.outboxes, o)
		err = cmp.Or(err, vr.Close())
		return true
	})
	for _, o := range sf.outboxes {
		r.ScanRange(m.blockRow(o, o.Next), m.feedPlace(s, blockRow, o.ID+1), true, func(last, block []byte) bool {
			o.Next = binary.BigEndian.Uint64(last[len(last)-offsetLen:]) + feed.Block(block).Size()
			return false
		})
	}
	if err != nil {
		return unknownRow(row, err)
	}
	return nil
}
