package stream

import (
	"slices"

	"shardkv/internal/kv"
)

// Items is the codec of streams. An item begins with a word. IDs and numbers are decimal text:
//
//	stream    last-id max-deleted-id entries-added
//	entry     id field value ...
//	group     name last-delivered-id entries-read
//	consumer  group name seen-time active-time
//	pending   group id consumer delivery-time delivery-count
var Items = kv.ItemCodec{
	Header: dumpStreamHeader, Dump: dumpStreamRow, IsElement: isEntry, Load: loadStreamItem,
	Put: putStreamItem, Remove: removeStreamItem, Patched: findFirst,
}

func isEntry(sub []byte) bool { return sub[0] == streamEntryRow }

func streamItem(word string, parts ...[]byte) [][]byte { return slices.Insert(parts, 0, []byte(word)) }

func dumpStreamHeader(c *kv.Collection) [][]byte {
	x := streamOf(c)
	return streamItem("stream", x.last.text(), x.maxDeleted.text(), kv.IntText(x.added))
}

func dumpStreamRow(c *kv.Collection, sub, value []byte) [][]byte {
	if !validSub(sub) {
		return c.Malformed()
	}
	switch sub[0] {
	case streamEntryRow:
		fields := streamOf(c).validFields(sub, value)
		if fields == nil {
			return c.Malformed()
		}
		return append(streamItem("entry", idOf(sub).text()), fields...)
	case groupRow:
		g := streamOf(c).decodeGroup(sub[1:], value)
		return streamItem("group", g.name, g.last.text(), kv.IntText(g.read))
	}
	var group []byte
	streamOf(c).eachGroup(func(g *consumerGroup) {
		if g.serial == serialOf(sub) {
			group = g.name
		}
	})
	if group == nil || len(group) > maxStreamName {
		return c.Malformed()
	}
	if sub[0] == consumerRow {
		m := decodeConsumer(sub[serialPrefixLen:], value)
		return streamItem("consumer", group, m.name, kv.IntText(c.Stage.ToWall(m.seen)), kv.IntText(c.Stage.ToWall(m.active)))
	}
	d := decodeDelivery(idOf(sub), value)
	if len(d.consumer) > maxStreamName {
		return c.Malformed()
	}
	return streamItem("pending", group, d.id.text(), d.consumer, kv.IntText(c.Stage.ToWall(d.time)), kv.IntText(d.count))
}

func loadStreamItem(c *kv.Collection, item [][]byte) bool {
	if len(item) < 4 {
		return false
	}
	s, x := c.Stage, streamOf(c)
	switch word, parts := string(item[0]), item[1:]; word {
	case "stream":
		x.last, x.maxDeleted, x.added = idArg(s, parts[0]), idArg(s, parts[1]), s.Int(parts[2])
	case "entry":
		id := idArg(s, parts[0])
		if _, exists := x.Get(id.sub(streamEntryRow)); exists {
			return true
		}
		if id.less(x.first) || x.last.less(id) {
			return false
		}
		// The limit of add counts the key's name, which RENAME may have lengthened since.
		// Released logs apply that limit, so a restore repeats the load as a transaction.
		if s.InLog() {
			x.add(id, parts[1:])
		} else {
			x.insertEntry(id, kv.AppendItem(nil, parts[1:]))
		}
	case "group":
		if x.group(parts[0]) != nil {
			return true
		}
		x.addGroup(parts[0], idArg(s, parts[1]), s.Int(parts[2]))
	default:
		g := x.group(parts[0])
		return g != nil && g.load(word, parts[1:])
	}
	x.save()
	return true
}

func (g *consumerGroup) load(word string, parts [][]byte) bool {
	switch s := g.stream.Stage; {
	case word == "consumer" && len(parts) == 3:
		c := g.consumer(parts[0], true)
		c.seen = s.ToLog(s.Int(parts[1]))
		c.active = s.ToLog(s.Int(parts[2]))
	case word == "pending" && len(parts) == 4:
		g.assign(g.delivery(idArg(s, parts[0])), g.consumer(parts[1], true), s.ToLog(s.Int(parts[2])), s.Int(parts[3]))
	default:
		return false
	}
	g.save()
	return true
}
