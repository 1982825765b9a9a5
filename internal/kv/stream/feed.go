package stream

import (
	"bytes"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// A command removes up to feedTrims old entries beside one for each that it adds, and about
// feedTrimBytes. These are part of the log's format.
const (
	feedTrims     = 4096
	feedTrimBytes = 1 << 20
)

var startItem = feedItem(feed.Start)

// FeedCommands are sent by the relays of feeds. Package machine executes them as a FeedCommand.
var FeedCommands = []kv.Spec{
	{Op: kv.OpFeed, Version: version.Feeds, Name: "feed", Arity: -3, Flags: kv.FlagsGrow | kv.FlagWakes | kv.FlagInternal, Keys: kv.OneKey,
		Run: appendToFeed, Alone: kv.Command.IsWrite, Weight: kv.WeighCopy},
	{Op: kv.OpTrimFeed, Version: version.Feeds, Name: "trim-feed", Arity: -3, Flags: kv.FlagWrite | kv.FlagInternal, Keys: kv.OneKey,
		Run: appendToFeed, Alone: kv.Command.IsWrite, Weight: kv.WeighCopy},
}

// FeedCommand returns the command that adds entries to the stream of a feed, and removes those that
// exceed its limits. Its reply is a state for the next command, and 1 if more must be removed or else 0.
// The state has the size of the longest entry, and the last ID, which new ones exceed even if the stream was deleted.
func FeedCommand(f *feed.Feed, state []byte, entries []feed.Entry) kv.Command {
	args := append(make([][]byte, 0, 2+len(entries)), f.Key, append(wire.AppendUvarints(nil, uint64(f.Keep), uint64(f.Size)), state...))
	for _, e := range entries {
		args = append(args, feedItem(e))
	}
	return kv.Command{Op: kv.OpFeed, DB: f.StreamDB, Args: args}
}

func feedItem(e feed.Entry) []byte {
	event, field := e.Event.String(), "key"
	if e.IsReset() {
		event, field = "reset", "reason"
	}
	item := make([]byte, 0, 18+len(event)+len(e.Text))
	item = wire.AppendString(wire.AppendString(item, "event"), event)
	return wire.AppendBytes(wire.AppendString(item, field), e.Text)
}

func appendToFeed(s *kv.Stage) kv.Reply {
	x := openStream(s, s.Args[0])
	r := wire.NewReader(s.Args[1])
	keep, size, longest := r.Uvarint(), int64(r.Uvarint()), r.Uvarint()
	last, now, items := laterID(x.last, idOf(r.Rest())), uint64(s.ToWall(s.Now)), s.Args[2:]
	old := x.Len
	if longest == 0 && old > 0 {
		first := x.read(minID, maxID, kv.Left, 1)
		if len(first) == 0 {
			return s.Fail(kv.TextTorn)
		}
		if !feed.IsEntry(first[0]) { // A program's own entries would be trimmed.
			return s.Fail("ERR the stream has entries that no feed has written: delete it, or drop the feed")
		}
	}
	for _, item := range items {
		if last.ms == maxID.ms {
			return s.Fail("ERR the stream has exhausted the last possible ID: drop the feed, and delete the stream")
		}
		next := last.next()
		if bytes.Equal(item, startItem) { // A reader may have later IDs of the same ms, from entries that were lost.
			next = streamID{ms: last.ms + 1}
		}
		last = laterID(streamID{ms: now}, next)
		x.insertEntry(last, item)
		longest = max(longest, uint64(1+idLen+len(item)))
	}
	if len(items) > 0 {
		x.last = last
		x.added += int64(len(items))
		x.save()
		x.Notify(kv.EventXAdd)
	}
	used := x.Bytes
	if x.groups > 0 || x.HasDiscarded() { // Bytes counts their rows too, which to trim entries would not free.
		used = min(used, x.Len*int64(longest))
	}
	var more int64
	if x.retain(now-min(keep, now), used-size, old, feedTrims+int64(len(items))) {
		more = 1
	}
	return kv.ArrayOf(kv.BulkReply(last.sub(wire.AppendUvarints(nil, longest)...)), kv.IntReply(more))
}

// retain takes those of the first old entries that are older than a time or make up an excess of bytes.
// The newest of them becomes a reset, which only readers that are behind it will see.
// It says whether it has stopped at most entries, or at feedTrimBytes.
func (x *stream) retain(since uint64, excess, old, most int64) (more bool) {
	if excess <= 0 && x.first.ms >= since { // A scan would have the store sort the new entries.
		return false
	}
	x.Stage.Trims()
	var newest streamID
	var value []byte
	var taken, read int64
	x.entries(minID, maxID, kv.Left, min(old, most+1), func(id streamID, next []byte) bool {
		if id.ms >= since && excess <= 0 {
			return false
		}
		if more = taken == most || read >= feedTrimBytes; more {
			return false
		}
		if taken > 0 {
			x.Remove(newest.sub(streamEntryRow), value)
			excess -= int64(1 + idLen + len(next)) // The first makes no room, since the reset needs it.
		}
		newest = id
		value = append(value[:0], next...)
		taken++
		read += int64(len(next))
		return true
	})
	reset := feedItem(feed.Trimmed)
	if taken == 0 || taken == 1 && bytes.Equal(value, reset) {
		return more
	}
	x.Update(newest.sub(streamEntryRow), value, reset)
	x.Len -= taken - 1
	x.first = newest
	x.save()
	x.Notify(kv.EventXTrim)
	return more
}
