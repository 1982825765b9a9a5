package stream

import (
	"bytes"
	"cmp"

	"shardkv/internal/kv"
)

// removedDeliveries is how many pending entries of a removed consumer one command deletes. It is part of the log's format.
const removedDeliveries = 4096

// putStreamItem is loadStreamItem that replaces an item, and keeps its sort key if it has one.
func putStreamItem(c *kv.Collection, sub []byte, item [][]byte) bool {
	if len(item) < 4 {
		return false
	}
	s, x := c.Stage, streamOf(c)
	switch word, parts := string(item[0]), item[1:]; word {
	case "stream":
		return loadStreamItem(c, item)
	case "entry":
		x.putEntry(idArg(s, parts[0]), kv.AppendItem(nil, parts[1:]))
	case "group":
		g := x.group(parts[0])
		if g == nil {
			return loadStreamItem(c, item)
		}
		g.last = idArg(s, parts[1])
		g.read = s.Int(parts[2])
		g.save()
	default:
		g := x.group(parts[0])
		if g == nil { // The item is repeated, and a later one has removed its group.
			return true
		}
		if len(sub) >= serialPrefixLen && g.serial != serialOf(sub) {
			if other := x.groupWith(serialOf(sub)); other != nil {
				other.renumber(x.serial + 1)
			}
			g = g.renumber(serialOf(sub))
		}
		return g.load(word, parts[1:])
	}
	return true
}

func (x *stream) putEntry(id streamID, value []byte) {
	if old, found := x.Get(id.sub(streamEntryRow)); found {
		x.put(id.sub(streamEntryRow), old, value)
		return
	}
	x.insertEntry(id, value)
	if id.less(x.first) {
		x.first = id
	}
	x.save()
}

// renumber returns the group with another serial number, and without consumers. The item of a group lacks
// the number, so the first of its consumers tells it. Any that it had belong to an earlier group of its name.
func (g *consumerGroup) renumber(serial uint64) *consumerGroup {
	x := g.stream
	g.destroy()
	x.serial = max(x.serial, serial)
	x.groups++
	x.save()
	(&consumerGroup{stream: x, name: g.name, serial: serial, last: g.last, read: g.read}).save()
	return cmp.Or(x.group(g.name), g) // It is missing only if the command has failed.
}

// groupWith returns the group that has a serial number, or nil.
func (x *stream) groupWith(serial uint64) *consumerGroup {
	var name []byte
	found := false
	x.eachGroup(func(g *consumerGroup) {
		if g.serial == serial {
			name = g.name
			found = true
		}
	})
	if !found {
		return nil
	}
	return x.group(name)
}

func removeStreamItem(c *kv.Collection, sub, value []byte) (done bool) {
	x := streamOf(c)
	switch sub[0] {
	case streamEntryRow:
		x.Remove(sub, value)
		x.Len--
		x.save()
		return true
	case groupRow:
		x.decodeGroup(sub[1:], value).destroy()
		return true
	}
	g := x.groupWith(serialOf(sub))
	if g == nil {
		x.Stage.Fail(kv.TextTorn)
		return true
	}
	defer g.save()
	if sub[0] == deliveryRow {
		g.acknowledge(decodeDelivery(idOf(sub), value))
		return true
	}
	member := g.consumer(bytes.Clone(sub[serialPrefixLen:]), true)
	if member.pending <= removedDeliveries {
		g.removeConsumer(member)
		return true
	}
	left := removedDeliveries
	g.deliveries(minID, maxID, member, func(d delivery) bool {
		g.acknowledge(d)
		member.oldest = d.id
		left--
		return left > 0
	})
	return left > 0
}

func findFirst(c *kv.Collection) {
	x := streamOf(c)
	x.first = x.nth(kv.Left, 1)
	x.save()
}
