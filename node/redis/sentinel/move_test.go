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
	of func(netip.Addr) bool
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

func (h *host) holdWrites(ctx context.Context, of func(netip.Addr) bool) (writing []netip.Addr) {
	h.w.locked(func() {
		h.holds = append(h.holds, heldWrites{ctx, of})
		writing = slices.DeleteFunc(slices.Clone(h.w.writing), func(client netip.Addr) bool { return !of(client) })
	})
	return writing
}

func (h *host) holding(client netip.Addr) (held bool) {
	h.w.locked(func() {
		held = slices.ContainsFunc(h.holds, func(hold heldWrites) bool { return hold.Err() == nil && hold.of(client) })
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
		var leaving []netip.Addr
		for i := range clients {
			if bucketOf(clientAddr(i)) > buckets/2 {
				leaving = append(leaving, clientAddr(i))
			}
		}
		writer, poller, other := leaving[0], leaving[1], leaving[2]
		atLeader := func(client netip.Addr) bool {
			m, _ := w.hosts[2].Master(client)
			return m.Name == "n0"
		}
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
