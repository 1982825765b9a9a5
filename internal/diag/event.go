package diag

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"
)

// Kind is the class of an event.
type Kind string

// The kinds of events.
const (
	Election Kind = "election"
	Host     Kind = "host"
	Rebuild  Kind = "rebuild"
	Move     Kind = "move"
	Disk     Kind = "disk"
	Upgrade  Kind = "upgrade"
	Admin    Kind = "admin"
	Flush    Kind = "flush"
)

// Event is something that has happened in the cluster.
type Event struct {
	Time time.Time `json:"time"` // by the clock of Node
	Kind Kind      `json:"kind"`
	Text string    `json:"text"`
	Node string    `json:"node"`           // that has recorded it
	User string    `json:"user,omitempty"` // who has caused it

	// An event that says whether a host is up names it in one of these.
	Up   string `json:"-"`
	Down string `json:"-"`
}

// Events reach the history through the node's logger, which every part has already. Their
// level is far below that of any line, so other handlers drop them.
const (
	EventLevel slog.Level = -100
	eventKey              = "event"
)

// Record adds an event to the history of the node that log belongs to.
func Record(log *slog.Logger, kind Kind, format string, args ...any) {
	record(log, Event{Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// RecordAction is Record for what a user has sent from an address. It leaves out the port,
// so that a repetition on another connection has the same text.
func RecordAction(log *slog.Logger, kind Kind, user, addr, action string) {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		addr = host
	}
	record(log, Event{Kind: kind, User: user, Text: fmt.Sprintf("user %s at %s sends %s", user, addr, action)})
}

func record(log *slog.Logger, e Event) {
	log.LogAttrs(context.Background(), EventLevel, e.Text, slog.Any(eventKey, e))
}

// EventOf returns the event in a record of EventLevel.
func EventOf(r slog.Record) (e Event) {
	r.Attrs(func(a slog.Attr) bool {
		e, _ = a.Value.Any().(Event)
		return false
	})
	return e
}
