package events

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"shardkv/internal/diag"
)

// perKind bounds the events of each kind, so that frequent ones cannot push out rare ones.
const perKind = 500

// history is a bounded set of events. Merging is commutative, so nodes that have heard of
// the same events agree.
type history struct {
	mu     sync.Mutex
	byKind map[diag.Kind][]diag.Event // oldest first
}

func oldestFirst(a, b diag.Event) int {
	return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.Node, b.Node), strings.Compare(a.Text, b.Text))
}

// merge adds events, and says whether any was new.
func (h *history) merge(events ...diag.Event) (changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byKind == nil {
		h.byKind = map[diag.Kind][]diag.Event{}
	}
	for _, e := range events {
		list := h.byKind[e.Kind]
		i, known := slices.BinarySearchFunc(list, e, oldestFirst)
		if known || i == 0 && len(list) == perKind {
			continue
		}
		list = slices.Insert(list, i, e)
		h.byKind[e.Kind] = list[max(len(list)-perKind, 0):]
		changed = true
	}
	return changed
}

// since returns the events from a time on, oldest first.
func (h *history) since(t time.Time) (events []diag.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, list := range h.byKind {
		first, _ := slices.BinarySearchFunc(list, diag.Event{Time: t}, oldestFirst)
		events = append(events, list[first:]...)
	}
	slices.SortFunc(events, oldestFirst)
	return events
}

// newest returns the newest event of a kind that passes a test, or the zero value.
func (h *history) newest(kind diag.Kind, test func(diag.Event) bool) diag.Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range slices.Backward(h.byKind[kind]) {
		if test(e) {
			return e
		}
	}
	return diag.Event{}
}

// lastSeen returns the newest event that says whether a host is up.
func (h *history) lastSeen(host string) diag.Event {
	return h.newest(diag.Host, func(e diag.Event) bool { return e.Up == host || e.Down == host })
}
