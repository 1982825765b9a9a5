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

// FeedView is what the served shards have of the feeds. Views share it until that changes.
type FeedView struct {
	newest    feed.List
	num       uint64 // the lowest of their lists
	unsettled bool
	pending   []pendingOutbox // those that have blocks or are stopped, by shard
}

type pendingOutbox struct {
	feed.Outbox
	shard shard.ID
}

var noFeeds FeedView

func (m *Machine) publishFeeds() *FeedView {
	if m.feeds.shards == nil {
		return &noFeeds
	}
	if m.feeds.view != nil {
		return m.feeds.view
	}
	v := &FeedView{num: math.MaxUint64}
	for s, sf := range m.servedFeeds {
		v.num = min(v.num, sf.list.Num)
		if sf.list.Num > v.newest.Num {
			v.newest = sf.list
		}
		for _, o := range sf.outboxes {
			if o.Bytes() > 0 || o.State == feed.Stopped {
				v.pending = append(v.pending, pendingOutbox{o.Outbox, s})
				v.unsettled = v.unsettled || m.unsettled(o)
			}
		}
	}
	m.feeds.view = v
	return v
}

// Feeds returns the same value as long as nothing about the feeds has changed.
func (v *View) Feeds() *FeedView { return v.feeds }

// FeedList returns the newest list that a served shard has.
func (v *View) FeedList() feed.List { return v.feeds.newest }

// Wants says whether a Feeds entry with a list has something to do.
func (v *FeedView) Wants(list feed.List) bool { return v.num < list.Num || v.unsettled }

// HasBlocks says whether a feed has something to relay.
func (v *FeedView) HasBlocks(id uint64) bool {
	return slices.ContainsFunc(v.pending, func(o pendingOutbox) bool { return o.relays(id) })
}

func (o *pendingOutbox) relays(id uint64) bool { return o.ID == id && o.State != feed.Stopped }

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
	d, pending, weight := feed.Delivery{ID: f.ID}, v.feeds.pending, 0
	var entries []feed.Entry
	for i := 0; i < len(pending) && weight < deliveryWeight; i++ {
		o := &pending[(begin+i)%len(pending)]
		if !o.relays(f.ID) {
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
		for _, o := range v.feeds.pending {
			if o.ID != f.ID {
				continue
			}
			figures.Backlog += o.Bytes()
			if o.State != feed.Running {
				figures.Starting = append(figures.Starting, int(o.shard))
			}
			if o.relays(f.ID) {
				figures.Lag = max(figures.Lag, now-v.block(r, &o, o.First).Time())
			}
		}
		report.Feeds = append(report.Feeds, figures)
	}
	return report
}
