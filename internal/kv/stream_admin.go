package kv

import (
	"cmp"
	"fmt"
	"math"
	"strings"
)

var (
	xgroupArity = map[string]int{"create": -5, "setid": -5, "destroy": 4, "createconsumer": 5, "delconsumer": 5, "help": 2}
	xinfoArity  = map[string]int{"stream": -3, "groups": 3, "consumers": 4, "help": 2}
)

// subcommand returns the first argument in lower case. It gives "help" if it fails.
func (s *stage) subcommand(arities map[string]int) string {
	name, arity := strings.ToLower(string(s.args[0])), Lookup(arities, s.args[0])
	if arity == 0 {
		s.failSubcommand("unknown subcommand")
	} else if sub := (&Spec{Name: s.op.spec().Name + "|" + name, Arity: arity}); !sub.Takes(1 + len(s.args)) {
		s.fail(arityText(sub))
	} else {
		return name
	}
	return "help"
}

const badSubcommand = "unknown subcommand or wrong number of arguments for"

func (s *stage) failSubcommand(what string) Reply {
	return s.fail(oneLine(fmt.Sprintf("ERR %s '%.*s'. Try %s HELP.", what, maxQuoted, s.args[0], strings.ToUpper(s.op.spec().Name))))
}

func (s *stage) help() Reply {
	spec := s.op.spec()
	return arrayOf(StatusReply(strings.ToUpper(spec.Name)+" "+spec.Doc.Syntax), StatusReply(spec.Doc.Summary))
}

func (s *stage) groupOptions(sub string) (create bool, read int64) {
	read = unknownCount
	for rest := s.args[min(4, len(s.args)):]; len(rest) > 0 && !s.failed(); {
		switch {
		case sub == "create" && is(rest[0], "MKSTREAM"):
			create, rest = true, rest[1:]
		case len(rest) > 1 && is(rest[0], "ENTRIESREAD"):
			read, rest = s.atLeast(rest[1], unknownCount, "ERR value for ENTRIESREAD must be positive or -1"), rest[2:]
		default:
			s.failSubcommand(badSubcommand)
		}
	}
	return create, read
}

func (s *stage) xgroup() Reply {
	sub := s.subcommand(xgroupArity)
	if sub == "help" {
		return s.help()
	}
	create, read := s.groupOptions(sub)
	x, name := s.openStream(s.args[1]), s.args[2]
	switch g := x.group(name); {
	case !x.exists() && !create:
		return s.fail("ERR The XGROUP subcommand requires the key to exist. " +
			"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	case sub == "create":
		if x.addGroup(name, x.groupStart(s.args[3]), read); g != nil {
			s.fail("BUSYGROUP Consumer Group name already exists")
		}
		return replyOK
	case sub == "destroy":
		if g != nil {
			g.destroy()
		}
		return flagReply(g != nil)
	case g == nil:
		return s.fail(noGroup(x.key, name))
	default:
		return g.change(sub, s.args[3], read)
	}
}

func (x *stream) groupStart(arg []byte) streamID {
	if is(arg, "$") {
		return x.last
	}
	return x.stage.id(arg)
}

func (g *consumerGroup) change(sub string, arg []byte, read int64) Reply {
	defer g.save()
	switch {
	case sub == "createconsumer":
		return flagReply(g.consumer(arg, true).stored == nil)
	case sub == "delconsumer":
		before := g.pending
		if c := g.consumer(arg, false); c != nil {
			g.removeConsumer(c)
		}
		return IntReply(before - g.pending)
	case is(arg, "-") || is(arg, "+"):
		g.last, g.read = g.stream.stage.idBound(arg, left), read
	default:
		g.last, g.read = g.stream.groupStart(arg), read
	}
	return replyOK
}

// with adds a named item to a Map.
func (p Reply) with(name string, item Reply) Reply {
	return Reply{Kind: Map, Items: append(p.Items, BulkReply([]byte(name)), item)}
}

func named(name []byte) Reply { return Reply{}.with("name", BulkReply(name)) }

func (s *stage) xinfo() Reply {
	sub := s.subcommand(xinfoArity)
	if sub == "help" {
		return s.help()
	}
	var items []Reply
	switch x := s.openStream(s.args[1]); {
	case !x.exists():
		return s.fail(textNoKey)
	case sub == "stream":
		return x.info(s.args[2:])
	case sub == "groups":
		x.eachGroup(func(g *consumerGroup) {
			items = append(items, g.withProgress(named(g.name).with("consumers", IntReply(g.consumers)).with("pending", IntReply(g.pending))))
		})
	case x.group(s.args[2]) == nil:
		return s.fail(noGroup(x.key, s.args[2]))
	default:
		x.group(s.args[2]).eachConsumer(func(c *consumer) {
			inactive := c.active
			if inactive >= 0 {
				inactive = s.since(c.active)
			}
			s.hold(8 * replyOverhead)
			items = append(items, named(c.name).with("pending", IntReply(c.pending)).
				with("idle", IntReply(s.since(c.seen))).with("inactive", IntReply(inactive)))
		})
	}
	return arrayOf(items...)
}

func (g *consumerGroup) withProgress(p Reply) Reply {
	x, position := g.stream, g.read
	x.stage.hold(len(g.name) + 12*replyOverhead)
	if x.Len == 0 {
		position = x.added
	} else if g.last.less(x.first) && x.maxDeleted.less(x.first) {
		position = x.added - x.Len
	} else if g.read == unknownCount || x.hasGapsFrom(g.last) {
		position = x.addedUpTo(g.last)
	}
	var read, lag Reply
	if g.read != unknownCount {
		read = IntReply(g.read)
	}
	if position != unknownCount {
		lag = IntReply(x.added - position)
	}
	return p.with("last-delivered-id", g.last.reply()).with("entries-read", read).with("lag", lag)
}

func (x *stream) info(options [][]byte) Reply {
	// There is no radix tree, but clients expect its fields.
	p := Reply{}.with("length", IntReply(x.Len)).with("radix-tree-keys", IntReply(0)).with("radix-tree-nodes", IntReply(0)).
		with("last-generated-id", x.last.reply()).with("max-deleted-entry-id", x.maxDeleted.reply()).
		with("entries-added", IntReply(x.added)).with("recorded-first-entry-id", x.first.reply())
	count := int64(10)
	switch {
	case len(options) == 0:
		return p.with("groups", IntReply(x.groups)).
			with("first-entry", firstOrNil(x.read(minID, maxID, left, 1))).with("last-entry", firstOrNil(x.read(minID, maxID, right, 1)))
	case len(options) == 3 && is(options[0], "FULL") && is(options[1], "COUNT"):
		if n := x.stage.int(options[2]); n >= 0 {
			count = cmp.Or(n, math.MaxInt64)
		}
	case len(options) > 1 || !is(options[0], "FULL"):
		return x.stage.failSubcommand(badSubcommand)
	}
	var groups []Reply
	x.eachGroup(func(g *consumerGroup) { groups = append(groups, g.fullInfo(count)) })
	return p.with("entries", arrayOf(x.read(minID, maxID, left, count)...)).with("groups", arrayOf(groups...))
}

func (g *consumerGroup) fullInfo(count int64) Reply {
	s := g.stream.stage
	pending := func(of *consumer) Reply {
		var items []Reply
		g.deliveries(minID, maxID, of, func(d delivery) bool {
			s.hold(3 * replyOverhead)
			item := []Reply{d.id.reply()}
			if of == nil {
				item = append(item, s.bulk(d.consumer))
			}
			items = append(items, arrayOf(append(item, IntReply(d.time), IntReply(d.count))...))
			return int64(len(items)) < count
		})
		return arrayOf(items...)
	}
	var consumers []Reply
	g.eachConsumer(func(c *consumer) {
		s.hold(10 * replyOverhead)
		consumers = append(consumers, named(c.name).with("seen-time", IntReply(c.seen)).with("active-time", IntReply(c.active)).
			with("pel-count", IntReply(c.pending)).with("pending", pending(c)))
	})
	return g.withProgress(named(g.name)).with("pel-count", IntReply(g.pending)).with("pending", pending(nil)).with("consumers", arrayOf(consumers...))
}
