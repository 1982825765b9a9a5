package stream

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

var (
	xgroupArity = map[string]int{"create": -5, "setid": -5, "destroy": 4, "createconsumer": 5, "delconsumer": 5, "help": 2}
	xinfoArity  = map[string]int{"stream": -3, "groups": 3, "consumers": 4, "help": 2}
)

// subcommand returns the first argument in lower case. It gives "help" if it fails.
func subcommand(s *kv.Stage, arities map[string]int) string {
	name, arity := strings.ToLower(string(s.Args[0])), kv.Lookup(arities, s.Args[0])
	if arity == 0 {
		failSubcommand(s, "unknown subcommand")
	} else if sub := (&kv.Spec{Name: s.Spec().Name + "|" + name, Arity: arity}); !sub.Takes(1 + len(s.Args)) {
		s.Fail(kv.ArityText(sub))
	} else {
		return name
	}
	return "help"
}

const badSubcommand = "unknown subcommand or wrong number of arguments for"

func failSubcommand(s *kv.Stage, what string) kv.Reply {
	return s.Fail(kv.OneLine(fmt.Sprintf("ERR %s '%.*s'. Try %s HELP.", what, kv.MaxQuoted, s.Args[0], strings.ToUpper(s.Spec().Name))))
}

func help(s *kv.Stage) kv.Reply {
	spec := s.Spec()
	return kv.ArrayOf(kv.StatusReply(strings.ToUpper(spec.Name)+" "+spec.Doc.Syntax), kv.StatusReply(spec.Doc.Summary))
}

func groupOptions(s *kv.Stage, sub string) (create bool, read int64) {
	read = unknownCount
	for rest := s.Args[min(4, len(s.Args)):]; len(rest) > 0 && !s.Failed(); {
		switch {
		case sub == "create" && kv.IsWord(rest[0], "MKSTREAM"):
			create, rest = true, rest[1:]
		case len(rest) > 1 && kv.IsWord(rest[0], "ENTRIESREAD"):
			read, rest = s.AtLeast(rest[1], unknownCount, "ERR value for ENTRIESREAD must be positive or -1"), rest[2:]
		default:
			failSubcommand(s, badSubcommand)
		}
	}
	return create, read
}

func xgroup(s *kv.Stage) kv.Reply {
	sub := subcommand(s, xgroupArity)
	if sub == "help" {
		return help(s)
	}
	create, read := groupOptions(s, sub)
	x, name := openStream(s, s.Args[1]), s.Args[2]
	if s.Version >= version.CappedEntriesRead {
		read = min(read, x.added)
	}
	switch g := x.group(name); {
	case !x.Exists() && !create:
		return s.Fail("ERR The XGROUP subcommand requires the key to exist. " +
			"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	case sub == "create":
		if x.addGroup(name, x.groupStart(s.Args[3]), read); g != nil {
			s.Fail("BUSYGROUP Consumer Group name already exists")
		}
		x.Notify(kv.EventXGroupCreate)
		return kv.ReplyOK
	case sub == "destroy":
		if g != nil {
			g.destroy()
			x.Notify(kv.EventXGroupDestroy)
		}
		return kv.FlagReply(g != nil)
	case g == nil:
		return s.Fail(noGroup(x.Key, name))
	default:
		return g.change(sub, s.Args[3], read)
	}
}

func (x *stream) groupStart(arg []byte) streamID {
	if kv.IsWord(arg, "$") {
		return x.last
	}
	return idArg(x.Stage, arg)
}

func (g *consumerGroup) change(sub string, arg []byte, read int64) kv.Reply {
	defer g.save()
	switch {
	case sub == "createconsumer":
		return kv.FlagReply(g.consumer(arg, true).stored == nil)
	case sub == "delconsumer":
		before := g.pending
		if c := g.consumer(arg, false); c != nil {
			g.removeConsumer(c)
			g.stream.Notify(kv.EventXGroupDelConsumer)
		}
		return kv.IntReply(before - g.pending)
	case kv.IsWord(arg, "-") || kv.IsWord(arg, "+"):
		g.last, g.read = idBound(g.stream.Stage, arg, kv.Left), read
	default:
		g.last, g.read = g.stream.groupStart(arg), read
	}
	g.stream.Notify(kv.EventXGroupSetID)
	return kv.ReplyOK
}

// with adds a named item to a Map.
func with(p kv.Reply, name string, item kv.Reply) kv.Reply {
	return kv.Reply{Kind: kv.Map, Items: append(p.Items, kv.BulkReply([]byte(name)), item)}
}

func named(name []byte) kv.Reply { return with(kv.Reply{}, "name", kv.BulkReply(name)) }

func xinfo(s *kv.Stage) kv.Reply {
	sub := subcommand(s, xinfoArity)
	if sub == "help" {
		return help(s)
	}
	var items []kv.Reply
	switch x := openStream(s, s.Args[1]); {
	case !x.Exists():
		return s.Fail(kv.TextNoKey)
	case sub == "stream":
		return x.info(s.Args[2:])
	case sub == "groups":
		x.eachGroup(func(g *consumerGroup) {
			items = append(items, g.withProgress(with(with(named(g.name), "consumers", kv.IntReply(g.consumers)), "pending", kv.IntReply(g.pending))))
		})
	case x.group(s.Args[2]) == nil:
		return s.Fail(noGroup(x.Key, s.Args[2]))
	default:
		g := x.group(s.Args[2])
		g.eachConsumer(func(c *consumer) {
			inactive := c.active
			if inactive >= 0 {
				inactive = since(s, c.active)
			}
			s.Hold(8 * kv.ReplyOverhead)
			items = append(items, with(with(with(named(c.name), "pending", kv.IntReply(c.pending)), "idle", kv.IntReply(since(s, g.lastSeen(c)))), "inactive", kv.IntReply(inactive)))
		})
	}
	return kv.ArrayOf(items...)
}

// position counts the entries ever added that the group will not read any more, or is unknownCount.
func (g *consumerGroup) position() int64 {
	switch x := g.stream; {
	case x.Len == 0:
		return x.added
	case g.last.less(x.first) && x.maxDeleted.less(x.first):
		return x.added - x.Len
	case g.read == unknownCount || x.hasGapsFrom(g.last):
		return x.addedUpTo(g.last)
	}
	return g.read
}

func (g *consumerGroup) withProgress(p kv.Reply) kv.Reply {
	x, position := g.stream, g.position()
	x.Stage.Hold(len(g.name) + 12*kv.ReplyOverhead)
	var read, lag kv.Reply
	if g.read != unknownCount {
		read = kv.IntReply(g.read)
	}
	if position != unknownCount {
		lag = kv.IntReply(x.added - position)
	}
	return with(with(with(p, "last-delivered-id", g.last.reply()), "entries-read", read), "lag", lag)
}

func (x *stream) info(options [][]byte) kv.Reply {
	// There is no radix tree, but clients expect its fields.
	p := with(with(with(with(with(with(with(kv.Reply{}, "length", kv.IntReply(x.Len)), "radix-tree-keys", kv.IntReply(0)), "radix-tree-nodes", kv.IntReply(0)), "last-generated-id", x.last.reply()), "max-deleted-entry-id", x.maxDeleted.reply()), "entries-added", kv.IntReply(x.added)), "recorded-first-entry-id", x.first.reply())
	count := int64(10)
	switch {
	case len(options) == 0:
		return with(with(with(p, "groups", kv.IntReply(x.groups)), "first-entry", kv.FirstOrNil(x.read(minID, maxID, kv.Left, 1))), "last-entry", kv.FirstOrNil(x.read(minID, maxID, kv.Right, 1)))
	case len(options) == 3 && kv.IsWord(options[0], "FULL") && kv.IsWord(options[1], "COUNT"):
		if n := x.Stage.Int(options[2]); n >= 0 {
			count = cmp.Or(n, math.MaxInt64)
		}
	case len(options) > 1 || !kv.IsWord(options[0], "FULL"):
		return failSubcommand(x.Stage, badSubcommand)
	}
	var groups []kv.Reply
	x.eachGroup(func(g *consumerGroup) { groups = append(groups, g.fullInfo(count)) })
	return with(with(p, "entries", kv.ArrayOf(x.read(minID, maxID, kv.Left, count)...)), "groups", kv.ArrayOf(groups...))
}

func (g *consumerGroup) fullInfo(count int64) kv.Reply {
	s := g.stream.Stage
	pending := func(of *consumer) kv.Reply {
		var items []kv.Reply
		g.deliveries(minID, maxID, of, func(d delivery) bool {
			s.Hold(3 * kv.ReplyOverhead)
			item := []kv.Reply{d.id.reply()}
			if of == nil {
				item = append(item, s.Bulk(d.consumer))
			}
			items = append(items, kv.ArrayOf(append(item, kv.IntReply(g.stream.Stage.ToWall(d.time)), kv.IntReply(d.count))...))
			return int64(len(items)) < count
		})
		return kv.ArrayOf(items...)
	}
	var consumers []kv.Reply
	g.eachConsumer(func(c *consumer) {
		s.Hold(10 * kv.ReplyOverhead)
		consumers = append(consumers, with(with(with(with(named(c.name), "seen-time", kv.IntReply(g.stream.Stage.ToWall(g.lastSeen(c)))), "active-time", kv.IntReply(g.stream.Stage.ToWall(c.active))), "pel-count", kv.IntReply(c.pending)), "pending", pending(c)))
	})
	return with(with(with(g.withProgress(named(g.name)), "pel-count", kv.IntReply(g.pending)), "pending", pending(nil)), "consumers", kv.ArrayOf(consumers...))
}
