package stream

import (
	"fmt"
	"math"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// namedGroup opens the group that the first two arguments name, or fails and returns nil.
func namedGroup(s *kv.Stage) *consumerGroup {
	g := openStream(s, s.Args[0]).group(s.Args[1])
	if g == nil {
		s.Fail(noKeyOrGroup(s.Args[0], s.Args[1]))
	}
	return g
}

func xack(s *kv.Stage) kv.Reply {
	g := openStream(s, s.Args[0]).group(s.Args[1])
	if g == nil {
		return kv.IntReply(0)
	}
	before := g.pending
	for _, arg := range s.Args[2:] {
		g.acknowledge(g.delivery(idArg(s, arg)))
	}
	g.save()
	return kv.IntReply(before - g.pending)
}

// since returns how long ago a log time was.
func since(s *kv.Stage, time int64) int64 { return max(0, s.Now+s.Leader.Ahead-time) }

func xpending(s *kv.Stage) kv.Reply {
	rest, minIdle := s.Args[2:], int64(0)
	if len(rest) == 0 {
		return pendingSummary(s)
	}
	if len(rest) >= 3 && len(rest) <= 6 && kv.IsWord(rest[0], "IDLE") {
		minIdle, rest = s.Int(rest[1]), rest[2:]
	}
	if len(rest) < 3 || len(rest) > 6 {
		return s.Fail(kv.TextSyntax)
	}
	count, first, last := s.Int(rest[2]), idBound(s, rest[0], kv.Left), idBound(s, rest[1], kv.Right)
	g := namedGroup(s)
	if g == nil || count <= 0 {
		return kv.ArrayOf()
	}
	var of *consumer
	if len(rest) > 3 {
		if of = g.consumer(rest[3], false); of == nil {
			return kv.ArrayOf()
		}
	}
	return g.stream.List(kv.Listing{Kind: kv.Array, Most: min(count, g.pending), Fill: func(add func(kv.Reply)) {
		left := count
		g.deliveries(first, last, of, func(d delivery) bool {
			if idle := since(s, d.time); idle >= minIdle {
				s.Hold(3 * kv.ReplyOverhead)
				add(kv.ArrayOf(d.id.reply(), s.Bulk(d.consumer), kv.IntReply(idle), kv.IntReply(d.count)))
				left--
			}
			return left > 0
		})
	}})
}

func pendingSummary(s *kv.Stage) kv.Reply {
	g := namedGroup(s)
	if g == nil || g.pending == 0 {
		return kv.ArrayOf(kv.IntReply(0), kv.Reply{}, kv.Reply{}, kv.Reply{Kind: kv.NilArray})
	}
	var newest streamID
	r := g.rows(deliveryRow)
	r.Reverse, r.Hint = true, 1
	g.stream.Scan(r, func(sub, _ []byte) bool { newest = idOf(sub); return false })
	var consumers []kv.Reply
	g.eachConsumer(func(c *consumer) {
		if c.pending > 0 {
			consumers = append(consumers, kv.ArrayOf(kv.BulkReply(c.name), kv.BulkReply(kv.IntText(c.pending))))
		}
	})
	return kv.ArrayOf(kv.IntReply(g.pending), g.oldest.reply(), newest.reply(), kv.ArrayOf(consumers...))
}

// claim is a run of XCLAIM or XAUTOCLAIM.
type claim struct {
	minIdle, time    int64
	retries          int64 // negative = count this delivery
	force, justID    bool
	room             *replyRoom // nil = no early end
	claimed, deleted []kv.Reply
}

// take claims an entry if it is idle, and forgets it if the stream no longer has it.
// It returns false if the reply has no room.
func (c *claim) take(g *consumerGroup, to *consumer, d delivery) bool {
	x := g.stream
	value, exists := x.Get(d.id.sub(streamEntryRow))
	if d.stored == nil && !c.force || exists && d.stored != nil && since(x.Stage, d.time) < c.minIdle {
		return true
	}
	item, count := d.id.reply(), d.count
	if exists && !c.justID {
		item, count = x.entryReply(d.id, value), d.nextCount(x.Stage)
	}
	if c.retries >= 0 {
		count = c.retries
	}
	switch {
	case c.room != nil && !c.room.take(item):
		return false
	case exists:
		g.assign(d, to, c.time, count)
		to.active, c.claimed = x.Stage.Now, append(c.claimed, item)
	default:
		g.acknowledge(d)
		c.deleted = append(c.deleted, item)
	}
	return true
}

func xclaim(s *kv.Stage) kv.Reply {
	g := namedGroup(s)
	if g == nil {
		return kv.Reply{}
	}
	var ids []streamID
	for _, arg := range s.Args[4:] {
		id, ok := parseID(arg, 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	c, last := claimOptions(s, s.Args[4+len(ids):])
	to := g.visit(s.Args[2])
	for _, id := range ids {
		c.take(g, to, g.delivery(id))
	}
	g.last = laterID(g.last, last)
	g.save()
	return kv.ArrayOf(c.claimed...)
}

func claimOptions(s *kv.Stage, rest [][]byte) (c claim, last streamID) {
	number := func(arg []byte, what string) int64 {
		return s.IntFrom(arg, math.MinInt64, "ERR Invalid "+what+" argument for XCLAIM")
	}
	c = claim{minIdle: number(s.Args[3], "min-idle-time"), time: s.Now, retries: -1}
	for len(rest) > 0 && !s.Failed() {
		switch word, more := rest[0], len(rest) > 1; {
		case kv.IsWord(word, "FORCE"):
			c.force, rest = true, rest[1:]
		case kv.IsWord(word, "JUSTID"):
			c.justID, rest = true, rest[1:]
		case more && kv.IsWord(word, "IDLE"):
			c.time, rest = s.Now-number(rest[1], "IDLE option"), rest[2:]
		case more && kv.IsWord(word, "TIME"):
			c.time, rest = s.ToLog(number(rest[1], "TIME option")), rest[2:]
		case more && kv.IsWord(word, "RETRYCOUNT"):
			c.retries, rest = number(rest[1], "RETRYCOUNT option"), rest[2:]
		case more && kv.IsWord(word, "LASTID"):
			last, rest = idArg(s, rest[1]), rest[2:]
		default:
			s.Fail(kv.OneLine(fmt.Sprintf("ERR Unrecognized XCLAIM option '%.*s'", kv.MaxQuoted, word)))
		}
	}
	if c.time < 0 || c.time > s.Now {
		c.time = s.Now
	}
	return c, last
}

// autoClaim is a run of XAUTOCLAIM.
type autoClaim struct {
	claim
	first streamID
	count int64
}

func parseAutoClaim(s *kv.Stage) *autoClaim {
	const textCount = "ERR COUNT must be > 0"
	c := claim{time: s.Now, retries: -1, room: &replyRoom{left: s.Limits.WriteReply.Bytes - entryFraming}}
	c.minIdle = s.IntFrom(s.Args[3], math.MinInt64, "ERR Invalid min-idle-time argument for XAUTOCLAIM")
	first, count := idBound(s, s.Args[4], kv.Left), int64(100)
	for rest := s.Args[5:]; len(rest) > 0; {
		switch {
		case len(rest) > 1 && kv.IsWord(rest[0], "COUNT"):
			if count, rest = s.IntFrom(rest[1], 1, textCount), rest[2:]; count > math.MaxInt64/16 {
				s.Fail(textCount)
			}
		case kv.IsWord(rest[0], "JUSTID"):
			c.justID, rest = true, rest[1:]
		default:
			s.Fail(kv.TextSyntax)
			rest = nil
		}
	}
	return &autoClaim{c, first, count}
}

func xautoclaim(s *kv.Stage) kv.Reply {
	c := parseAutoClaim(s)
	g := namedGroup(s)
	if g == nil {
		return kv.Reply{}
	}
	defer g.save()
	to := g.visit(s.Args[2])
	return c.scan(g, func(d delivery) bool { return c.take(g, to, d) })
}

// scan offers pending entries to take until it returns false or a limit is reached, and returns the reply.
func (c *autoClaim) scan(g *consumerGroup, take func(delivery) bool) kv.Reply {
	attempts, next := 10*c.count, minID
	g.deliveries(c.first, maxID, nil, func(d delivery) bool {
		attempts--
		if attempts < 0 || int64(len(c.claimed)+len(c.deleted)) == c.count || !take(d) {
			next = d.id
		}
		return next == minID
	})
	return kv.ArrayOf(next.reply(), kv.ArrayOf(c.claimed...), kv.ArrayOf(c.deleted...))
}

// nextCount counts one more delivery. From version 4 on the largest count stays, since it marks
// an imported entry that Redis's XNACK FATAL gave up.
func (d delivery) nextCount(s *kv.Stage) int64 {
	if d.count == math.MaxInt64 && s.Version >= version.ConsumerProgress {
		return d.count
	}
	return d.count + 1
}
