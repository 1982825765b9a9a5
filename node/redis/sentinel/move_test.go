package sentinel

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/version"
	"shardkv/node/redis/sentinel/demand"
)

const (
	busyClient  = 1.5 / clients // cores
	quietClient = 0.3 / clients
	longCalm    = 5*time.Minute + 5*time.Second
)

var allAtLeader = strings.Repeat("0", clients)

type heldWrites struct {
	context.Context
	clients []netip.Addr
	outcome func(netip.Addr) (moved, here bool)
}

func (w *world) version() (v version.Cluster) {
	v = version.Latest
	w.locked(func() {
		if w.old {
			v = version.V8
		}
	})
	return v
}

// usage adds a second of the work of this host's clients, on one core.
func (h *host) usage() demand.Usage {
	own := h.message()
	masters := own.Shares.masters(own.Master.Node)
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	var cores float64
	for i := range clients {
		if masters[bucketOf(clientAddr(i))] == h.node {
			cores += h.w.perClient
			h.used.Commands += 100
		}
	}
	h.used.Uptime++
	h.used.Ran += min(cores, 1)
	h.used.Processors = 1
	h.used.SeveralAddresses = true
	return h.used
}

// Census has each client subscribe at one host and send data to its master.
func (h *host) Census([]string) (subscribed, connected, blocked []netip.Addr) {
	masters := h.currentMasters()
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	for i := range clients {
		client := clientAddr(i)
		if i%len(h.w.hosts) == h.index && !slices.Contains(h.w.plain, client) {
			subscribed = append(subscribed, client)
		}
		if masters[bucketOf(client)] == h.node && !slices.Contains(h.w.proxied, client) {
			connected = append(connected, client)
		}
	}
	return subscribed, connected, h.w.blocked
}

func (h *host) HoldWrites(ctx context.Context, held []netip.Addr, outcome func(netip.Addr) (moved, here bool)) (writing []netip.Addr) {
	start := time.Now()
	if slices.Contains(held, leavers()[0]) {
		context.AfterFunc(ctx, func() { h.w.locked(func() { h.heldFor += time.Since(start) }) })
	}
	var takes time.Duration
	h.w.locked(func() {
		h.holds = append(h.holds, heldWrites{ctx, held, outcome})
		writing = slices.DeleteFunc(slices.Clone(h.w.writing), func(client netip.Addr) bool { return !slices.Contains(held, client) })
		takes = h.holdTakes
	})
	<-time.After(takes)
	return writing
}

// holdsOf returns this host's holds of a client so far.
func (h *host) holdsOf(client netip.Addr) (holds []heldWrites) {
	h.w.locked(func() {
		holds = slices.DeleteFunc(slices.Clone(h.holds), func(hold heldWrites) bool { return !slices.Contains(hold.clients, client) })
	})
	return holds
}

// leavers returns clients that spreading takes from the leader.
func leavers() (leaving []netip.Addr) {
	for i := range clients {
		if bucketOf(clientAddr(i)) > buckets/2 {
			leaving = append(leaving, clientAddr(i))
		}
	}
	return leaving
}

func (w *world) atLeader(client netip.Addr) bool {
	m, _ := w.hosts[2].Master(client)
	return m.Name == "n0"
}

func (h *host) holding(client netip.Addr) (held bool) {
	h.w.locked(func() {
		held = slices.ContainsFunc(h.holds, func(hold heldWrites) bool { return hold.Err() == nil && slices.Contains(hold.clients, client) })
	})
	return held
}

func simulateOneGroup(t *testing.T, run func(w *world)) {
	simulateSpread(t, 3, func(w *world) {
		w.locked(func() { w.oneGroup = true })
		w.offer(quietClient)
		w.expectAgreed(allAtLeader)
		run(w)
	})
}

func (w *world) offer(perClient float64) { w.locked(func() { w.perClient = perClient }) }

// watch lets time pass, and checks that just the clients who move are held by their old masters.
func (w *world) watch(d time.Duration) (changes int) {
	w.t.Helper()
	before := w.agreed()
	for end := time.Now().Add(d); time.Now().Before(end); {
		w.pass(leaveWithin / 2)
		after := w.agreed()
		if after == before {
			continue
		}
		changes++
		for i := range clients {
			if held := w.hosts[before[i]-'0'].holding(clientAddr(i)); held != (after[i] != before[i]) {
				w.t.Fatalf("client %d goes from %c to %c, and held is %v", i, before[i], after[i], held)
			}
		}
		before = after
	}
	return changes
}

func TestClientsOfOneGroupAreSpreadWhileItIsBusy(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		expectChanges := func(d time.Duration, want int) {
			t.Helper()
			if got := w.watch(d); got != want {
				t.Fatalf("the masters have changed %d times, want %d", got, want)
			}
		}
		expectChanges(time.Minute, 0)
		w.offer(busyClient)
		expectChanges(7*time.Second, 1)
		w.expectEven(w.agreed(), "012")
		if got := w.hosts[1].Masters(); !slices.Equal(got, []string{"n0", "n1", "n2"}) {
			t.Errorf("the masters are %v", got)
		}
		w.pass(2 * longCalm) // The leader now has half a core to spare.
		w.expectEven(w.agreed(), "012")
		w.offer(quietClient)
		w.pass(longCalm - time.Minute)
		expectChanges(time.Minute, 1)
		w.expectAgreed(allAtLeader)
	})
}

func TestSpreadOutlastsItsMaster(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		w.offer(busyClient)
		w.pass(10 * time.Second)
		w.offer(busyClient * 0.6) // It keeps neither survivor busy.
		w.cut(0)
		w.pass(2 * longCalm)
		w.expectEven(w.agreed(0), "12")
		w.offer(quietClient)
		w.pass(longCalm)
		if got := w.agreed(0); got != strings.Repeat("1", clients) {
			t.Errorf("after a calm the masters are %s", got)
		}
	})
}

func TestClientsThatCannotMoveSafelyStay(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		leaving := leavers()
		writer, poller, other := leaving[0], leaving[1], leaving[2]
		atLeader := w.atLeader
		w.locked(func() { w.writing = []netip.Addr{writer} })
		w.hosts[1].Polled(poller, true)
		w.offer(busyClient)
		w.pass(10 * time.Second)
		if !atLeader(writer) || !atLeader(poller) || atLeader(other) {
			t.Fatalf("at the leader: writer %v, poller %v, another %v", atLeader(writer), atLeader(poller), atLeader(other))
		}
		w.locked(func() { w.writing = nil })
		w.pass(retryAfter)
		w.expectEven(w.agreed(), "012")

		w.locked(func() { w.writing = leaving })
		w.locked(func() { w.hosts[2].declines = true })
		w.pass(2 * settleAfter)
		w.expectAgreed(allAtLeader)
	})
}

func TestNobodyMovesWhileASentinelWouldTellLate(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		w.offer(busyClient)
		w.pass(3 * time.Second)
		w.cut(0, 2)
		w.pass(notice + time.Second)
		w.expectAgreed(allAtLeader)
	})
}

func TestBusyLeaderKeepsItsClientsIfANodeDeclines(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		w.locked(func() { w.hosts[2].declines = true })
		w.offer(busyClient)
		w.pass(time.Minute)
		w.expectAgreed(allAtLeader)
	})
}

func TestVersion8HoldsNoWrites(t *testing.T) {
	simulateSpread(t, 3, func(w *world) {
		w.locked(func() { w.old = true })
		w.expectEven(w.agreed(), "012")
		w.locked(func() { w.spread = false })
		w.pass(2 * settleAfter)
		w.expectAgreed(allAtLeader)
		w.locked(func() {
			if len(w.hosts[1].holds) > 0 {
				t.Error("a node was asked to hold writes")
			}
		})
	})
}

func TestOnlySubscribersThatCanMoveAreHeld(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		leaving := leavers()
		w.locked(func() {
			w.plain = leaving[:2]
			w.blocked = leaving[1:3]
			w.proxied = leaving[3:4]
			w.writing = leaving[4:5]
		})
		w.offer(busyClient)
		w.pass(10 * time.Second)
		for i, want := range []struct {
			name        string
			held, moved bool
		}{
			{"a plain client", false, true},
			{"a plain client with a pop", false, true},
			{"a subscriber with a pop", false, false},
			{"a subscriber with two addresses", false, false},
			{"a subscriber that goes on writing", true, false},
			{"another subscriber", true, true},
		} {
			holds := w.hosts[0].holdsOf(leaving[i])
			if held, moved := len(holds) > 0, !w.atLeader(leaving[i]); held != want.held || moved != want.moved {
				t.Errorf("%s: held %v, moved %v", want.name, held, moved)
			}
			for _, hold := range holds {
				if moved, here := hold.outcome(leaving[i]); moved != want.moved || here == moved {
					t.Errorf("%s: its hold says moved %v, here %v", want.name, moved, here)
				}
			}
		}
	})
}

func TestFutileMovesHoldBrieflyAndSeldom(t *testing.T) {
	straggler := leavers()[0]
	for name, c := range map[string]struct {
		fault func(w *world)
		holds int
	}{
		"a pop that never ends":   {func(w *world) { w.blocked = []netip.Addr{straggler} }, 0},
		"a write that never ends": {func(w *world) { w.writing = []netip.Addr{straggler} }, 4},
		"a node that holds late":  {func(w *world) { w.hosts[2].holdTakes = amendWithin + time.Millisecond }, 4},
	} {
		simulateOneGroup(t, func(w *world) {
			h := w.hosts[1]
			w.offer(busyClient)
			w.pass(10 * time.Second)
			w.locked(func() { c.fault(w) })
			w.offer(quietClient)
			w.pass(time.Minute)
			w.locked(func() { h.heldFor = 0 })
			w.pass(longCalm + 7*time.Minute)
			var held time.Duration
			w.locked(func() { held = h.heldFor })
			holds := len(h.holdsOf(straggler)) - 1
			if holds != c.holds || held > time.Duration(holds)*(amendWithin+time.Millisecond) || w.atLeader(straggler) {
				t.Errorf("%s: %d holds for %v, and at the leader is %v", name, holds, held, w.atLeader(straggler))
			}
			w.locked(func() { w.spread = false })
			w.pass(2 * settleAfter)
			w.expectAgreed(allAtLeader)
		})
	}
}

func TestStragglerDoesNotDelayTheNextSpread(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		w.offer(busyClient)
		w.pass(10 * time.Second)
		w.locked(func() { w.blocked = leavers()[:1] })
		w.offer(quietClient)
		w.pass(longCalm + 4*time.Minute)
		w.offer(busyClient)
		w.pass(10 * time.Second)
		w.expectEven(w.agreed(), "012")
	})
}

func TestStopsHoldTheirClientsBeforeAnyMoves(t *testing.T) {
	for _, stopping := range [][]int{{0}, {1}, {0, 1}} {
		simulateSpread(t, 5, func(w *world) {
			before := w.agreed()
			w.pass(time.Second + probeEvery/2)
			w.locked(func() { w.hosts[4].holdTakes = amendWithin - time.Millisecond }) // The nodes probe meanwhile.
			for _, i := range stopping {
				go w.hosts[i].HandOver(w.t.Context())
			}
			w.pass(amendWithin - 2*time.Millisecond)
			w.expectAgreed(before)
			if changes := w.watch(time.Second); changes != 1 {
				t.Errorf("%v stop, and the masters change %d times", stopping, changes)
			}
		})
	}
}

func TestAbdicationHoldsClients(t *testing.T) {
	simulateOneGroup(t, func(w *world) {
		w.locked(func() { w.leader = w.hosts[1].node.ID })
		w.watch(2 * followAfter)
		w.expectAgreed(strings.Repeat("1", clients))
	})
}
