package sentinel

import (
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestHandOverMovesOnlyItsOwnClientsAtOnce(t *testing.T) {
	for _, spread := range []bool{false, true} {
		for stopping := range 3 {
			simulate(t, 3, func(w *world) {
				w.locked(func() { w.spread = spread })
				h := w.hosts[stopping]
				digit := h.node.Name[1:]
				before := w.agreed()
				start := time.Now()
				if moved := h.HandOver(w.t.Context()); moved != strings.Contains(before, digit) || time.Since(start) > 0 {
					w.t.Errorf("%s of %s reports %v after %v", digit, before, moved, time.Since(start))
				}
				after := w.agreed()
				for i := range before {
					if (before[i] == digit[0]) != (before[i] != after[i]) {
						w.t.Fatalf("%s stops, and the masters %s become %s", digit, before, after)
					}
				}
				w.pass(time.Minute)
				w.expectAgreed(after)
				if h.evicted > 0 {
					w.t.Errorf("%d evictions", h.evicted)
				}
			})
		}
	}
}

func TestTwoHandOverBesideASilentNode(t *testing.T) {
	simulateSpread(t, 5, func(w *world) {
		w.agreed()
		w.cut(4)
		start := time.Now()
		var both sync.WaitGroup
		for _, h := range w.hosts[:2] {
			both.Go(func() { h.HandOver(w.t.Context()) })
		}
		both.Wait()
		if named := w.agreed(4); strings.ContainsAny(named, "01") || time.Since(start) > callTimeout {
			w.t.Errorf("after %v the masters are %s", time.Since(start), named)
		}
	})
}

func TestLoneMasterHandsNothingOver(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.expect("0")
		if w.hosts[0].HandOver(w.t.Context()) {
			w.t.Error("it reports a successor")
		}
	})
}

func TestOnlyTheFormerMasterHasJustSentAway(t *testing.T) {
	simulate(t, 3, func(w *world) {
		expect := func(when string, former int) {
			for i, h := range w.hosts {
				if got := h.JustSentAway(netip.IPv6Loopback()); got != (i == former) {
					w.t.Errorf("%s the switch, host %d says %v", when, i, got)
				}
			}
		}
		w.expect("000")
		expect("before", -1)
		w.hosts[0].HandOver(w.t.Context())
		expect("at", 0)
		w.pass(remindAfter)
		expect("after", -1)
	})
}
