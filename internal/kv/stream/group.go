package stream

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// maxStreamName bounds the names of groups and consumers, which are part of subkeys.
const maxStreamName = 1000

// consumerGroup is the decoded row of a group; save writes it and its open consumers back.
type consumerGroup struct {
	stream *stream
	name   []byte
	stored []byte // the row's value; nil = none yet

	serial    uint64
	last      streamID // the highest that was delivered
	oldest    streamID // no pending entry lies below, only tombstones
	read      int64    // entries up to last, or unknownCount
	pending   int64
	consumers int64

	open       map[string]*consumer
	openOrder  []*consumer
	oldestGone bool
}

type consumer struct {
	name, stored []byte
	seen, active int64 // log times of its last attempt and success; active is -1 before any
	pending      int64
	oldest       streamID // none of its pending entries lies below; stored from cluster version 4 on
}

// delivery is a pending entry.
type delivery struct {
	id          streamID
	stored      []byte
	time, count int64
	consumer    []byte
}

func noKeyOrGroup(key, group []byte) string {
	return kv.OneLine(fmt.Sprintf("NOGROUP No such key '%.*s' or consumer group '%.*s'", kv.MaxQuoted, key, kv.MaxQuoted, group))
}

func noGroup(key, group []byte) string {
	return kv.OneLine(fmt.Sprintf("NOGROUP No such consumer group '%.*s' for key name '%.*s'", kv.MaxQuoted, group, kv.MaxQuoted, key))
}

func (x *stream) namedSub(name []byte, prefix ...byte) []byte {
	if len(name) > maxStreamName {
		x.Stage.Fail(fmt.Sprintf("ERR name of a group or consumer exceeds maximum allowed size (%d bytes)", maxStreamName))
	}
	return append(prefix, name...)
}

// put writes a row if it has changed; old is nil for a new one.
func (x *stream) put(sub, old, value []byte) {
	if old == nil {
		x.Insert(sub, value)
	} else if !bytes.Equal(old, value) {
		x.Update(sub, old, value)
	}
}

// group returns a group, or nil.
func (x *stream) group(name []byte) *consumerGroup {
	if value, ok := x.Get(x.namedSub(name, groupRow)); ok {
		return x.decodeGroup(name, value)
	}
	return nil
}

func (x *stream) decodeGroup(name, value []byte) *consumerGroup {
	r := wire.NewReader(value)
	return &consumerGroup{
		stream: x, name: name, stored: value, serial: r.Uvarint(), last: readID(r), oldest: readID(r),
		read: int64(r.Uvarint()), pending: int64(r.Uvarint()), consumers: int64(r.Uvarint()),
	}
}

func (x *stream) eachGroup(fn func(*consumerGroup)) {
	x.Scan(kv.Range{From: []byte{groupRow}, To: []byte{groupRow + 1}}, func(sub, value []byte) bool {
		fn(x.decodeGroup(bytes.Clone(sub[1:]), value))
		return true
	})
}

func (x *stream) addGroup(name []byte, last streamID, read int64) {
	x.serial, x.groups = x.serial+1, x.groups+1
	x.save()
	(&consumerGroup{stream: x, name: name, serial: x.serial, last: last, read: read}).save()
}

func (g *consumerGroup) save() {
	x := g.stream
	if g.oldestGone {
		g.deliveries(minID, maxID, nil, func(d delivery) bool { g.oldest = d.id; return false })
	}
	for _, c := range g.openOrder {
		x.put(g.consumerSub(c.name), c.stored, c.encode(x.Stage.Version))
	}
	x.put(x.namedSub(g.name, groupRow), g.stored, wire.AppendUvarints(nil,
		g.serial, g.last.ms, g.last.seq, g.oldest.ms, g.oldest.seq, uint64(g.read), uint64(g.pending), uint64(g.consumers)))
}

func (g *consumerGroup) destroy() {
	x := g.stream
	g.removeRows(consumerRow, g.consumers)
	g.removeRows(deliveryRow, g.pending)
	x.Remove(x.namedSub(g.name, groupRow), g.stored)
	x.groups--
	x.save()
}

// removeRows removes the group's n rows of one kind.
func (g *consumerGroup) removeRows(kind byte, n int64) {
	x := g.stream
	if x.Many(n) {
		x.Discard(g.rows(kind))
		return
	}
	x.Scan(g.rows(kind), func(sub, value []byte) bool {
		x.Remove(sub, value)
		return true
	})
}

const serialPrefixLen = 1 + 8

func serialPrefix(kind byte, serial uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, serial)
}

func serialOf(sub []byte) uint64 { return binary.BigEndian.Uint64(sub[1:]) }

func (g *consumerGroup) rows(kind byte) kv.Range {
	return kv.Range{From: serialPrefix(kind, g.serial), To: serialPrefix(kind, g.serial+1)}
}

func (g *consumerGroup) consumerSub(name []byte) []byte {
	return g.stream.namedSub(name, serialPrefix(consumerRow, g.serial)...)
}

// consumer opens a consumer. If it is missing, the result is a new one or nil.
func (g *consumerGroup) consumer(name []byte, create bool) *consumer {
	c := g.open[string(name)]
	if c != nil {
		return c
	}
	if value, ok := g.stream.Get(g.consumerSub(name)); ok {
		c = decodeConsumer(name, value)
	} else if create {
		c = &consumer{name: bytes.Clone(name), seen: g.stream.Stage.Now, active: -1}
		g.consumers++
		g.stream.Notify(kv.EventXGroupCreateConsumer)
	} else {
		return nil
	}
	if g.open == nil {
		g.open = map[string]*consumer{}
	}
	g.open[string(name)], g.openOrder = c, append(g.openOrder, c)
	return c
}

// visit opens the consumer that sends a command.
func (g *consumerGroup) visit(name []byte) *consumer {
	c := g.consumer(name, true)
	c.seen = g.stream.Stage.Now
	return c
}

func (c *consumer) encode(v version.Cluster) []byte {
	b := wire.AppendUvarints(nil, uint64(c.seen), uint64(c.active), uint64(c.pending))
	if v >= version.ConsumerProgress && c.pending > 0 {
		b = wire.AppendUvarints(b, c.oldest.ms, c.oldest.seq)
	}
	return b
}

func decodeConsumer(name, value []byte) *consumer {
	r := wire.NewReader(value)
	c := &consumer{name: bytes.Clone(name), stored: value, seen: int64(r.Uvarint()), active: int64(r.Uvarint()), pending: int64(r.Uvarint())}
	if r.Len() > 0 {
		c.oldest = readID(r)
	}
	return c
}

func (g *consumerGroup) eachConsumer(fn func(*consumer)) {
	g.stream.Scan(g.rows(consumerRow), func(sub, value []byte) bool {
		if g.stream.TooShort(sub, serialPrefixLen) {
			return false
		}
		g.stream.Stage.Hold(len(sub))
		fn(decodeConsumer(sub[serialPrefixLen:], value))
		return true
	})
}

// removeConsumer drops the only open consumer with its pending entries.
func (g *consumerGroup) removeConsumer(c *consumer) {
	if g.stream.Stage.Trims(); g.stream.Many(c.pending) && g.pending-c.pending < c.pending {
		g.discardDeliveries(c)
	} else {
		g.deliveries(minID, maxID, c, func(d delivery) bool {
			g.acknowledge(d)
			return true
		})
	}
	g.stream.Remove(g.consumerSub(c.name), c.stored)
	g.consumers, g.open, g.openOrder = g.consumers-1, nil, nil
}

// discardDeliveries discards all pending entries, and stores those of the other consumers again.
func (g *consumerGroup) discardDeliveries(of *consumer) {
	x, others := g.stream, g.pending-of.pending
	var kept []kv.Element
	g.deliveries(minID, maxID, nil, func(d delivery) bool {
		if !bytes.Equal(d.consumer, of.name) {
			kept = append(kept, kv.Element{Sub: g.deliverySub(d.id), Value: x.Stage.Keep(d.stored)})
		}
		return int64(len(kept)) < others
	})
	x.Discard(g.rows(deliveryRow))
	for _, e := range kept {
		x.Insert(e.Sub, e.Value)
	}
	g.pending, g.oldestGone = others, true
}

func (g *consumerGroup) deliverySub(id streamID) []byte {
	return id.sub(serialPrefix(deliveryRow, g.serial)...)
}

// delivery returns a pending entry; its stored is nil if the entry is not pending.
func (g *consumerGroup) delivery(id streamID) delivery {
	if g.pending > 0 {
		if value, ok := g.stream.Get(g.deliverySub(id)); ok {
			return decodeDelivery(id, value)
		}
	}
	return delivery{id: id, count: 1}
}

func decodeDelivery(id streamID, value []byte) delivery {
	r := wire.NewReader(value)
	return delivery{id, value, int64(r.Uvarint()), int64(r.Uvarint()), r.Rest()}
}

// deliveries calls fn for the pending entries from first to last, of one consumer or
// for nil of all, under the rules of Scan.
func (g *consumerGroup) deliveries(first, last streamID, of *consumer, fn func(delivery) bool) {
	remaining := g.pending
	if of != nil {
		remaining, first = of.pending, laterID(first, of.oldest)
	}
	if remaining == 0 {
		return
	}
	g.stream.Scan(idRange(laterID(first, g.oldest), last, serialPrefix(deliveryRow, g.serial)...), func(sub, value []byte) bool {
		d := decodeDelivery(idOf(sub), value)
		if of != nil && !bytes.Equal(d.consumer, of.name) {
			return true
		}
		remaining--
		return fn(d) && remaining > 0
	})
}

// assign makes an entry pending for a consumer, and takes it from any other.
func (g *consumerGroup) assign(d delivery, to *consumer, time, count int64) {
	if d.stored != nil {
		g.consumer(d.consumer, true).pending--
	} else if g.pending++; g.pending == 1 || d.id.less(g.oldest) {
		g.oldest = d.id
	}
	to.pending++
	if to.pending == 1 || d.id.less(to.oldest) {
		to.oldest = d.id
	}
	g.stream.put(g.deliverySub(d.id), d.stored, append(wire.AppendUvarints(nil, uint64(time), uint64(count)), to.name...))
}

func (g *consumerGroup) acknowledge(d delivery) {
	if d.stored == nil {
		return
	}
	g.consumer(d.consumer, true).pending--
	g.stream.Remove(g.deliverySub(d.id), d.stored)
	g.pending, g.oldestGone = g.pending-1, g.oldestGone || d.id == g.oldest
}
