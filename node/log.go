package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync/atomic"

	"shardkv/internal/diag"
	"shardkv/internal/shard"
)

// logged is the log of a node in its operator's words: other nodes go by name
// instead of by id, and what a replica or a library below it logs names its group.
// It passes events on to the node's history.
type logged struct {
	slog.Handler
	name   func(node string) string // by id; "" = unknown
	quiet  *atomic.Bool             // no warnings any more
	record func(diag.Event)
	of     any // the group; nil = none, or the line says it
}

// name returns the name of a node that this one knows. It takes no lock, since
// whoever logs may hold it.
func (n *Node) name(node string) string {
	if !n.listed.Load() {
		return ""
	}
	return n.peers.Table().Nodes[node].Name
}

// logOf returns the log for the replica of a group; 0 is the ctrler.
func (n *Node) logOf(gid shard.GID) *slog.Logger {
	l := n.log.Handler().(logged)
	if l.of = gid; gid == 0 {
		l.of = "ctrler"
	}
	return slog.New(l)
}

func (l logged) Enabled(ctx context.Context, level slog.Level) bool {
	return level == diag.EventLevel || l.Handler.Enabled(ctx, level) && !(level == slog.LevelWarn && l.quiet.Load())
}

func (l logged) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == diag.EventLevel {
		e := diag.EventOf(r)
		e.Text = l.named(e.Text)
		l.record(e)
		return nil
	}
	var attrs []slog.Attr
	r.Attrs(func(a slog.Attr) bool {
		attrs = append(attrs, a)
		return true
	})
	out := slog.NewRecord(r.Time, r.Level, l.named(r.Message), r.PC)
	if l.of != nil && !saysGroup(attrs) {
		out.AddAttrs(slog.Any("group", l.of))
	}
	out.AddAttrs(l.plain(attrs)...)
	return l.Handler.Handle(ctx, out)
}

func (l logged) WithAttrs(attrs []slog.Attr) slog.Handler {
	if saysGroup(attrs) {
		l.of = nil
	}
	l.Handler = l.Handler.WithAttrs(l.plain(attrs))
	return l
}

func (l logged) WithGroup(name string) slog.Handler {
	l.Handler = l.Handler.WithGroup(name)
	return l
}

func saysGroup(attrs []slog.Attr) bool {
	return slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == "group" })
}

// plain puts names into the values that hold an id, as text.
func (l logged) plain(attrs []slog.Attr) []slog.Attr {
	attrs = slices.Clone(attrs)
	for i, a := range attrs {
		v, text := a.Value.Resolve(), ""
		switch v.Kind() {
		case slog.KindString:
			text = v.String()
		case slog.KindAny:
			text = fmt.Sprintf("%+v", v.Any())
		}
		if said := l.named(text); said != text {
			attrs[i].Value = slog.StringValue(said)
		}
	}
	return attrs
}

var nodeID = regexp.MustCompile(`\b[0-9a-f]{32}\b`)

// named puts the names of nodes in the place of their ids. A server id alone becomes
// the node's name; within a text it keeps its end, which tells an old replica from a
// new one.
func (l logged) named(text string) string {
	if name := l.name(shard.NodeOf(text)); name != "" {
		return name
	}
	return nodeID.ReplaceAllStringFunc(text, func(id string) string { return cmp.Or(l.name(id), id) })
}
