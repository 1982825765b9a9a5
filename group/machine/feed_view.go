package machine

import (
	"encoding/binary"
	"math"
	"slices"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// deliveryWeight ends a delivery. It is about 2,000 entries with short keys.
const deliveryWeight = 256 << 10

// spareChanges keeps a short FeedView.changes from being compacted all the time.
const spareChanges = 256

// FeedView is what the served shards have of the feeds. Views share it until that changes.
type FeedView struct {
	newest    feed.List
	num       uint64 // the lowest of their lists
	unsettled bool
	// changes has the outboxes that are pending, and what has become of them since; see latest.
	// It is only appended to, so views share its start.
	changes []pendingOutbox
}

type pendingOutbox struct {
	feed.Outbox
	shard shard.ID
}

func isPending(o feed.Outbox) bool { return o.Bytes() > 0 || o.State == feed.Stopped }

var noFeeds FeedView

// publishFeeds walks all outboxes only after feedsChanged.
func (m *Machine) publishFeeds() *FeedView {
	if m.feeds.shards == nil {
		return &noFeeds
	}
	if m.feeds.draft == nil {
		v := &FeedView{num: math.MaxUint64}
		m.feeds.draft = v
		for _, sf := range m.servedFeeds {
			v.num = min(v.num, sf.list.Num)
			if sf.list.Num > v.newest.Num {
				v.newest = sf.list
			}
			for _, o := range sf.outboxes {
				if isPending(o.Outbox) {
					m.republish(o)
				}
			}
		}
	}
	if m.feeds.view == nil {
		m.feeds.view = new(*m.feeds.draft)
	}
	return m.feeds.view
}

// republish has the next view show an outbox as it is now. Only a Feeds entry settles one, and that drops the draft.
func (m *Machine) republish(o *outbox) {
	m.feeds.view = nil
	m.view = nil
	v := m.feeds.draft
	if v == nil || !m.state.Shards[o.shard].Status.Serves() {
		return
	}
	if len(v.changes) == cap(v.changes) {
		pending := latest(v.changes)
		v.changes = slices.Grow(pending, len(pending)+spareChanges)
	}
	v.changes = append(v.changes, pendingOutbox{o.Outbox, o.shard})
	v.unsettled = v.unsettled || m.unsettled(o)
}

// latest returns the last change of each outbox, if that leaves it pending.
func latest(changes []pendingOutbox) (pending []pendingOutbox) {
	seen := make(map[[2]uint64]bool, len(changes))
	for _, o := range slices.Backward(changes) {
		key := [2]uint64{o.ID, uint64(o.shard)}
		if !seen[key] && isPending(o.Outbox) {
			pending = append(pending, o)
		}
		seen[key] = true
	}
	return pending
}

// pendingOf returns the pending outboxes of a feed.
func (v *FeedView) pendingOf(id uint64) (list []pendingOutbox) {
	for _, o := range v.changes {
		if o.ID == id {
			list = append(list, o)
		}
	}
	return latest(list)
}

// Feeds returns the same value as long as nothing about the feeds has changed.
func (v *View) Feeds() *FeedView { return v.feeds }

// FeedList returns the newest list that a served shard has.
func (v *View) FeedList() feed.List { return v.feeds.newest }

// Wants says whether a Feeds entry with a list has something to do.
func (v *FeedView) Wants(list feed.List) bool { return v.num < list.Num || v.unsettled }

// HasBlocks says whether a feed has something to relay.
func (v *FeedView) HasBlocks(id uint64) bool {
	return slices.ContainsFunc(v.pendingOf(id), pendingOutbox.relays)
}

func (o pendingOutbox) relays() bool { return o.State != feed.Stopped }

func (v *View) block(r Reader, o *pendingOutbox, offset uint64) feed.Block {
	row := feedPlace(make([]byte, 0, prefixLen+1+idLen+offsetLen), o.shard, v.shards[o.shard].birth, blockRow, o.ID)
	block, found := r.Get(binary.BigEndian.AppendUint64(row, offset))
	if !found {
		fail(r, unknownRow(row, errNoBlock))
	}
	return block
}

// Delivery returns the command that takes the oldest blocks of a feed to its stream, and says whether others
// are left. A random begin gives all outboxes their turn. EncodeRelayed takes the command's reply.
func (v *View) Delivery(r Reader, f *feed.Feed, begin int) (_ kv.Command, more bool) {
	d, pending, weight := feed.Delivery{ID: f.ID}, v.feeds.pendingOf(f.ID), 0
	var entries []feed.Entry
	for i := 0; i < len(pending) && weight < deliveryWeight; i++ {
		o := &pending[(begin+i)%len(pending)]
		if !o.relays() {
			continue
		}
		run := feed.Run{Shard: o.shard, Position: feed.Position{Epoch: o.Epoch, Offset: o.First}}
		for offset := o.First; offset < o.Next && weight < deliveryWeight; {
			block := v.block(r, o, offset)
			run.Blocks = append(run.Blocks, block)
			offset += block.Size()
			var err error
			if entries, err = block.AppendEntries(entries[:0]); err != nil {
				weight = deliveryWeight // The stream will refuse it.
			}
			for _, e := range entries {
				weight += e.Weight()
			}
		}
		d.Runs = append(d.Runs, run)
	}
	return kv.Command{Op: kv.OpFeed, DB: f.StreamDB, Args: [][]byte{f.Key, d.Append(nil)}}, weight >= deliveryWeight
}

// TrimFeedCommand returns the command that only removes a stream's old entries, which a short disk allows.
func TrimFeedCommand(f *feed.Feed) kv.Command {
	return kv.Command{Op: kv.OpTrimFeed, DB: f.StreamDB, Args: [][]byte{f.Key, feed.Delivery{ID: f.ID}.Append(nil)}}
}

// FeedReport returns a report without the relay's errors. now is the leader's log time.
func (v *View) FeedReport(r Reader, now int64) feed.Report {
	report := feed.Report{Num: v.feeds.num}
	for s, h := range v.shards {
		if h.status.Serves() {
			report.Shards = append(report.Shards, s)
		}
	}
	for _, f := range v.feeds.newest.Feeds {
		figures := feed.Figures{ID: f.ID}
		if s := v.config.Map().Of(f.Key); v.Accepts(s) == OK {
			totals := getTotals(r, feedPlace(nil, s, v.shards[s].birth, totalsRow, f.ID))
			figures.Entries = totals.entries
			figures.Resets = totals.resets
		}
		for _, o := range v.feeds.pendingOf(f.ID) {
			figures.Backlog += o.Bytes()
			if o.State != feed.Running {
				figures.Starting = append(figures.Starting, int(o.shard))
			}
			if o.relays() {
				figures.Lag = max(figures.Lag, now-v.block(r, &o, o.First).Time())
			}
		}
		report.Feeds = append(report.Feeds, figures)
	}
	return report
}
