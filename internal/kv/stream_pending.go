package kv

import (
	"fmt"
	"math"
)

// namedGroup opens the group that the first two arguments name, or fails and returns nil.
func (s *stage) namedGroup() *consumerGroup {
	g := s.openStream(s.args[0]).group(s.args[1])
	if g == nil {
		s.fail(noKeyOrGroup(s.args[0], s.args[1]))
	}
	return g
}

func (s *stage) xack() Reply {
	g := s.openStream(s.args[0]).group(s.args[1])
	if g == nil {
		return IntReply(0)
	}
	before := g.pending
	for _, arg := range s.args[2:] {
		g.acknowledge(g.delivery(s.id(arg)))
	}
	g.save()
	return IntReply(before - g.pending)
}

// since returns how long ago a log time was.
func (s *stage) since(time int64) int64 { return max(0, s.now+s.ahead-time) }

func (s *stage) xpending() Reply {
	rest, minIdle := s.args[2:], int64(0)
	if len(rest) == 0 {
		return s.pendingSummary()
	}
	if len(rest) >= 3 && len(rest) <= 6 && is(rest[0], "IDLE") {
		minIdle, rest = s.int(rest[1]), rest[2:]
	}
	if len(rest) < 3 || len(rest) > 6 {
		return s.fail(textSyntax)
	}
	count, first, last := s.int(rest[2]), s.idBound(rest[0], left), s.idBound(rest[1], right)
	g := s.namedGroup()
	if g == nil || count <= 0 {
		return arrayOf()
	}
	var of *consumer
	if len(rest) > 3 {
		if of = g.consumer(rest[3], false); of == nil {
			return arrayOf()
		}
	}
	var items []Reply
	g.deliveries(first, last, of, func(d delivery) bool {
		if idle := s.since(d.time); idle >= minIdle {
			s.hold(3 * replyOverhead)
			items = append(items, arrayOf(d.id.reply(), s.bulk(d.consumer), IntReply(idle), IntReply(d.count)))
		}
		return int64(len(items)) < count
	})
	return arrayOf(items...)
}

func (s *stage) pendingSummary() Reply {
	g := s.namedGroup()
	if g == nil || g.pending == 0 {
		return arrayOf(IntReply(0), Reply{}, Reply{}, Reply{Kind: NilArray})
	}
	var newest streamID
	r := g.rows(deliveryRow)
	r.Reverse, r.Hint = true, 1
	g.stream.scan(r, func(sub, _ []byte) bool { newest = idOf(sub); return false })
	var consumers []Reply
	g.eachConsumer(func(c *consumer) {
		if c.pending > 0 {
			consumers = append(consumers, arrayOf(BulkReply(c.name), BulkReply(intText(c.pending))))
		}
	})
	return arrayOf(IntReply(g.pending), g.oldest.reply(), newest.reply(), arrayOf(consumers...))
}

// claim is a run of XCLAIM or XAUTOCLAIM.
type claim struct {
	minIdle, time    int64
	retries          int64 // negative = count this delivery
	force, justID    bool
	room             *replyRoom // nil = no early end
	claimed, deleted []Reply
}

// take claims an entry if it is idle, and forgets it if the stream no longer has it.
// It returns false if the reply has no room.
func (c *claim) take(g *consumerGroup, to *consumer, d delivery) bool {
	x := g.stream
	value, exists := x.get(d.id.sub(streamEntryRow))
	if d.stored == nil && !c.force || exists && d.stored != nil && x.stage.since(d.time) < c.minIdle {
		return true
	}
	item, count := d.id.reply(), d.count
	if exists && !c.justID {
		item, count = x.entryReply(d.id, value), count+1
	}
	if c.retries >= 0 {
		count = c.retries
	}
	switch {
	case c.room != nil && !c.room.take(item):
		return false
	case exists:
		g.assign(d, to, c.time, count)
		to.active, c.claimed = x.stage.now, append(c.claimed, item)
	default:
		g.acknowledge(d)
		c.deleted = append(c.deleted, item)
	}
	return true
}

func (s *stage) xclaim() Reply {
	g := s.namedGroup()
	if g == nil {
		return Reply{}
	}
	var ids []streamID
	for _, arg := range s.args[4:] {
		id, ok := parseID(arg, 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	c, last := s.claimOptions(s.args[4+len(ids):])
	to := g.visit(s.args[2])
	for _, id := range ids {
		c.take(g, to, g.delivery(id))
	}
	g.last = laterID(g.last, last)
	g.save()
	return arrayOf(c.claimed...)
}

func (s *stage) claimOptions(rest [][]byte) (c claim, last streamID) {
	number := func(arg []byte, what string) int64 {
		return s.intFrom(arg, math.MinInt64, "ERR Invalid "+what+" argument for XCLAIM")
	}
	c = claim{minIdle: number(s.args[3], "min-idle-time"), time: s.now, retries: -1}
	for len(rest) > 0 && !s.failed() {
		switch word, more := rest[0], len(rest) > 1; {
		case is(word, "FORCE"):
			c.force, rest = true, rest[1:]
		case is(word, "JUSTID"):
			c.justID, rest = true, rest[1:]
		case more && is(word, "IDLE"):
			c.time, rest = s.now-number(rest[1], "IDLE option"), rest[2:]
		case more && is(word, "TIME"):
			c.time, rest = number(rest[1], "TIME option"), rest[2:]
		case more && is(word, "RETRYCOUNT"):
			c.retries, rest = number(rest[1], "RETRYCOUNT option"), rest[2:]
		case more && is(word, "LASTID"):
			last, rest = s.id(rest[1]), rest[2:]
		default:
			s.fail(oneLine(fmt.Sprintf("ERR Unrecognized XCLAIM option '%.*s'", maxQuoted, word)))
		}
	}
	if c.time < 0 || c.time > s.now {
		c.time = s.now
	}
	return c, last
}

func (s *stage) xautoclaim() Reply {
	const textCount = "ERR COUNT must be > 0"
	c := claim{time: s.now, retries: -1, room: &replyRoom{left: MaxWriteReply - entryFraming}}
	c.minIdle = s.intFrom(s.args[3], math.MinInt64, "ERR Invalid min-idle-time argument for XAUTOCLAIM")
	first, count := s.idBound(s.args[4], left), int64(100)
	for rest := s.args[5:]; len(rest) > 0; {
		switch {
		case len(rest) > 1 && is(rest[0], "COUNT"):
			if count, rest = s.intFrom(rest[1], 1, textCount), rest[2:]; count > math.MaxInt64/16 {
				s.fail(textCount)
			}
		case is(rest[0], "JUSTID"):
			c.justID, rest = true, rest[1:]
		default:
			return s.fail(textSyntax)
		}
	}
	g := s.namedGroup()
	if g == nil {
		return Reply{}
	}
	to, attempts, next := g.visit(s.args[2]), 10*count, minID
	g.deliveries(first, maxID, nil, func(d delivery) bool {
		if attempts--; attempts < 0 || int64(len(c.claimed)+len(c.deleted)) == count || !c.take(g, to, d) {
			next = d.id
		}
		return next == minID
	})
	g.save()
	return arrayOf(next.reply(), arrayOf(c.claimed...), arrayOf(c.deleted...))
}
