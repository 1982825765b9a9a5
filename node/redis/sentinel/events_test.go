package sentinel

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

type event struct {
	text string
	to   func(client netip.Addr) bool
}

// eventsFor returns what a host has published to a client.
func (h *host) eventsFor(client netip.Addr) (texts []string) {
	h.w.locked(func() {
		for _, e := range h.published {
			if e.to(client) {
				texts = append(texts, e.text)
			}
		}
	})
	return texts
}

// expectEvents compares what a host has published since the last call.
func (h *host) expectEvents(want ...string) {
	h.w.t.Helper()
	got := h.eventsFor(anyClient)
	h.w.locked(func() { h.published = nil })
	if !slices.Equal(got, want) {
		h.w.t.Errorf("%s published %q, want %q", h.node.Name, got, want)
	}
}

func TestEventsOfFailover(t *testing.T) {
	failover := []string{
		"+sdown master mymaster n0 7379",
		"+odown master mymaster n0 7379 #quorum 1/1",
		"+switch-master mymaster n0 7379 n1 7379",
		"+sdown slave n0:7379 n0 7379 @ mymaster n1 7379",
	}
	simulate(t, 3, func(w *world) {
		w.expect("000")
		w.cut(0)
		w.pass(time.Minute)
		w.hosts[0].expectEvents(failover[0])
		w.hosts[1].expectEvents(failover...)
		w.hosts[2].expectEvents(failover...)
		w.heal()
		w.pass(time.Minute)
		w.hosts[0].expectEvents(failover[1:]...)
		w.hosts[1].expectEvents()
	})
}

func TestCutOffNodeTellsItsSubscribers(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.expect("000")
		w.cut(2)
		w.pass(time.Minute)
		w.hosts[2].expectEvents("+sdown master mymaster n0 7379")
		w.heal()
		w.pass(time.Minute)
		w.hosts[2].expectEvents("-sdown master mymaster n0 7379")
		w.hosts[0].expectEvents()
		w.hosts[1].expectEvents()
	})
}
