package stream

import (
	"bytes"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// feedTrims is how many old entries a command may remove beside one for each that it adds.
// It is part of the log's format.
const feedTrims = 4096

// FeedCommands are sent by the relays of feeds. Package machine executes them as a FeedCommand.
var FeedCommands = []kv.Spec{
	{Op: kv.OpFeed, Version: version.Feeds, Name: "feed", Arity: -3, Flags: kv.FlagsGrow | kv.FlagWakes | kv.FlagInternal, Keys: kv.OneKey,
		Run: appendToFeed, Alone: kv.Command.IsWrite, Weight: kv.WeighCopy},
	{Op: kv.OpTrimFeed, Version: version.Feeds, Name: "trim-feed", Arity: -3, Flags: kv.FlagWrite | kv.FlagInternal, Keys: kv.OneKey,
		Run: appendToFeed, Alone: kv.Command.IsWrite, Weight: kv.WeighCopy},
}

// FeedCommand returns the command that adds entries to the stream of a feed, and removes those that
// exceed its limits. Its reply is the last ID, and 1 if more must be removed or else 0.
// lastID is from the previous reply. New IDs exceed it even if the stream was deleted meanwhile.
func FeedCommand(f *feed.Feed, lastID []byte, entries []feed.Entry) kv.Command {
	args := append(make([][]byte, 0, 2+len(entries)), f.Key, append(wire.AppendUvarints(nil, uint64(f.Keep), uint64(f.Size)), lastID...))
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
	keep, size := r.Uvarint(), int64(r.Uvarint())
	last, now, items := laterID(x.last, idOf(r.Rest())), uint64(s.ToWall(s.Now)), s.Args[2:]
	for _, item := range items {
		if last == maxID {
			return s.Fail("ERR the stream has exhausted the last possible ID: drop the feed, and delete the stream")
		}
		last = laterID(streamID{ms: now}, last.next())
		x.insertEntry(last, item)
	}
	if len(items) > 0 {
		x.last = last
		x.added += int64(len(items))
		x.save()
		x.Notify(kv.EventXAdd)
	}
	most := int64(feedTrims + len(items))
	var more int64
	if x.retain(now-min(keep, now), size, most) == most {
		more = 1
	}
	return kv.ArrayOf(kv.BulkReply(last.sub()), kv.IntReply(more))
}

// retain takes up to so many entries that are older than a time or exceed a size, and counts them.
// The newest of them becomes a reset, which only readers that are behind it will see.
func (x *stream) retain(since uint64, size, most int64) (taken int64) {
	x.Stage.Trims()
	excess := x.Bytes - size
	if x.HasDiscarded() { // Bytes counts those rows until upkeep has deleted them.
		excess = 0
	}
	var newest streamID
	var value []byte
	x.entries(minID, maxID, kv.Left, most, func(id streamID, next []byte) bool {
		if id.ms >= since && excess <= 0 {
			return false
		}
		if taken > 0 {
			x.Remove(newest.sub(streamEntryRow), value)
			excess -= int64(1 + idLen + len(next)) // The first makes no room, since the reset needs it.
		}
		newest = id
		value = append(value[:0], next...)
		taken++
		return true
	})
	reset := feedItem(feed.Trimmed)
	if taken == 0 || taken == 1 && bytes.Equal(value, reset) {
		return taken
	}
	x.Update(newest.sub(streamEntryRow), value, reset)
	x.Len -= taken - 1
	x.first = newest
	x.save()
	x.Notify(kv.EventXTrim)
	return taken
}
