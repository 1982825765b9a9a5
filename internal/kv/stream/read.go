package stream

import (
	"cmp"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// readOptions are those of XREAD and XREADGROUP.
type readOptions struct {
	keys, ids       [][]byte
	group, consumer []byte
	grouped, noAck  bool
	blocks          bool
	count, timeout  int64
}

func streamOptions(c kv.Command) readOptions {
	return parseRead(c.Parser())
}

func streamKeys(c kv.Command) [][]byte { return streamOptions(c).keys }

func streamTimeout(c kv.Command) (int64, bool) {
	o := streamOptions(c)
	return o.timeout, o.blocks
}

// isLastEntry recognizes the ID by which XREAD asks for a stream's last entry.
func isLastEntry(id []byte) bool { return string(id) == "+" }

func lastEntryOption(c kv.Command) kv.Option {
	if slices.ContainsFunc(streamOptions(c).ids, isLastEntry) {
		return kv.Option{Name: "the ID +", Since: version.LastEntryID}
	}
	return kv.Option{}
}

func parseRead(s *kv.Stage) (o readOptions) {
	spec, newest := s.Spec(), "$"
	writes := spec.Flags.Has(kv.FlagWrite) || s.Op == opReadProbe
	if writes {
		newest = ">"
	}
	groupsOnly := func(option string) bool {
		if !writes {
			s.Fail("ERR The " + option + " option is only supported by XREADGROUP. You called XREAD instead.")
		}
		return true
	}
	for rest := s.Args; o.keys == nil && !s.Failed(); {
		switch {
		case len(rest) > 1 && kv.IsWord(rest[0], "BLOCK"):
			s.IntFrom(rest[1], math.MinInt64, "ERR timeout is not an integer or out of range")
			o.blocks, o.timeout, rest = true, s.IntFrom(rest[1], 0, "ERR timeout is negative"), rest[2:]
		case len(rest) > 1 && kv.IsWord(rest[0], "COUNT"):
			o.count, rest = max(s.Int(rest[1]), 0), rest[2:]
		case len(rest) > 2 && kv.IsWord(rest[0], "GROUP"):
			o.grouped, o.group, o.consumer, rest = groupsOnly("GROUP"), rest[1], rest[2], rest[3:]
		case len(rest) > 0 && kv.IsWord(rest[0], "NOACK"):
			o.noAck, rest = groupsOnly("NOACK"), rest[1:]
		case len(rest) < 2 || !kv.IsWord(rest[0], "STREAMS"):
			s.Fail(kv.TextSyntax)
		case len(rest)%2 == 0:
			s.Fail("ERR Unbalanced '" + spec.Name + "' list of streams: for each stream key an ID or '" + newest + "' must be specified.")
		default:
			end := 1 + len(rest)/2
			o.keys, o.ids = rest[1:end:end], rest[end:]
		}
	}
	if writes && !o.grouped {
		s.Fail("ERR Missing GROUP option for XREADGROUP")
	}
	o.count = cmp.Or(o.count, math.MaxInt64)
	return o
}

// replyRoom ends a reply before its limit, for commands that a client repeats anyway.
type replyRoom struct {
	left  int
	taken bool
}

// take says whether an item fits. The first always does, or the client would wait for ever.
func (r *replyRoom) take(item kv.Reply) bool {
	if r.left -= item.Size(); r.left < 0 && r.taken {
		return false
	}
	r.taken = true
	return true
}

func xread(s *kv.Stage) kv.Reply {
	o, room := parseRead(s), &replyRoom{left: kv.MaxReply - 2*kv.MaxElement}
	if len(o.keys) == 1 && !o.grouped && !o.blocks && s.Pageable() {
		return readWhole(s, o)
	} else if o.grouped {
		room.left = s.Limits.WriteReply.Bytes - kv.ReplyOverhead
	}
	for _, key := range o.keys {
		room.left -= len(key) + 2*kv.ReplyOverhead
	}
	var items []kv.Reply
	for i, key := range o.keys {
		var entries []kv.Reply
		if x := openStream(s, key); o.grouped {
			entries = x.readGroup(o, o.ids[i], room)
		} else {
			entries = x.readAfter(x.readStart(o.ids[i]), o.count, room, func(streamID) {})
		}
		if entries != nil {
			items = append(items, kv.BulkReply(key), kv.ArrayOf(entries...))
		}
	}
	return streamsReply(items)
}

// streamsReply makes a reply of keys, each followed by its entries.
func streamsReply(items []kv.Reply) kv.Reply {
	if items == nil {
		return kv.Reply{Kind: kv.NilArray}
	}
	return kv.Reply{Kind: kv.NestedMap, Items: items}
}

// readWhole is XREAD of one stream, however many entries follow.
func readWhole(s *kv.Stage, o readOptions) kv.Reply {
	x := openStream(s, o.keys[0])
	after := x.readStart(o.ids[0])
	if !x.hasAfter(after) {
		return kv.Reply{Kind: kv.NilArray}
	}
	return kv.Reply{Kind: kv.NestedMap, Items: []kv.Reply{kv.BulkReply(o.keys[0]), x.list(after.next(), maxID, kv.Left, o.count)}}
}

func (x *stream) hasAfter(id streamID) (found bool) {
	if id != maxID {
		x.entries(id.next(), maxID, kv.Left, 1, func(streamID, []byte) bool { found = true; return false })
	}
	return found
}

func (x *stream) readStart(arg []byte) streamID {
	if isLastEntry(arg) && x.Stage.Version >= version.LastEntryID {
		return x.beforeLastEntry()
	}
	if kv.IsWord(arg, "$") {
		return x.last
	} else if kv.IsWord(arg, ">") {
		x.Stage.Fail("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
	}
	return idArg(x.Stage, arg)
}

// beforeLastEntry cannot use x.last, since the entry with that ID may have been deleted.
func (x *stream) beforeLastEntry() streamID {
	if x.Len == 0 {
		return minID
	}
	return x.nth(kv.Right, 1).previous()
}

// readAfter returns entries above an ID, and calls taken for each.
func (x *stream) readAfter(after streamID, count int64, room *replyRoom, taken func(streamID)) (items []kv.Reply) {
	if after == maxID || room.taken && room.left < 0 {
		return nil
	}
	x.entries(after.next(), maxID, kv.Left, count, func(id streamID, value []byte) bool {
		if room.taken && len(value) > room.left { // even to build it might pass the limit of the reply
			room.left = -1
			return false
		}
		item := x.entryReply(id, value)
		if !room.take(item) {
			return false
		}
		items = append(items, item)
		taken(id)
		return true
	})
	return items
}

// meaninglessInGroup is the error for an ID that only XREAD takes.
func meaninglessInGroup(id string) string {
	return "ERR The " + id + " ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
		"specifying a proper ID, or use the > ID to get new messages. The " + id + " ID would just return an empty result set."
}

// historyStart reads an ID of XREADGROUP, and says whether it asks for pending entries.
func historyStart(s *kv.Stage, arg []byte) (after streamID, history bool) {
	if isLastEntry(arg) && s.Version >= version.LastEntryID {
		s.Fail(meaninglessInGroup("+"))
		return maxID, false
	}
	if kv.IsWord(arg, "$") {
		s.Fail(meaninglessInGroup("$"))
		return maxID, false
	} else if kv.IsWord(arg, ">") {
		return maxID, false
	}
	after = idArg(s, arg)
	return after, after != maxID
}

// readGroup returns nil if the client asks for new entries and there are none.
func (x *stream) readGroup(o readOptions, arg []byte, room *replyRoom) []kv.Reply {
	s, g := x.Stage, x.group(o.group)
	if g == nil {
		s.Fail(noKeyOrGroup(x.Key, o.group) + " in XREADGROUP with GROUP option")
		return nil
	}
	defer g.save()
	c := g.visit(o.consumer)
	if after, history := historyStart(s, arg); history {
		return g.redeliver(c, after, o.count, room)
	}
	return x.readAfter(g.last, o.count, room, func(id streamID) {
		if g.read != unknownCount && !g.last.less(x.first) && !x.hasGapsFrom(g.last) {
			g.read++
		} else {
			g.read = x.addedUpTo(id)
		}
		if g.last = id; !o.noAck {
			g.assign(g.delivery(id), c, s.Now, 1)
			c.active = s.Now
		}
	})
}

// redeliver returns the pending entries of a consumer above an ID; never nil.
func (g *consumerGroup) redeliver(c *consumer, after streamID, count int64, room *replyRoom) []kv.Reply {
	x, items := g.stream, []kv.Reply{}
	g.deliveries(after.next(), maxID, c, func(d delivery) bool {
		if len(items) == 0 && (after == minID || after.less(c.oldest)) { // this is its first pending entry
			c.oldest = d.id
		}
		value, exists := x.Get(d.id.sub(streamEntryRow))
		item := kv.ArrayOf(d.id.reply(), kv.Reply{Kind: kv.NilArray})
		if exists {
			item = x.entryReply(d.id, value)
		}
		if !room.take(item) {
			return false
		}
		if items = append(items, item); exists {
			g.assign(d, c, x.Stage.Now, d.nextCount(x.Stage))
		}
		return int64(len(items)) < count
	})
	return items
}
