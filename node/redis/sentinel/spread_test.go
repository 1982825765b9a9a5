package sentinel

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/testsize"
)

const clients = 60

func clientAddr(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}) }

func simulateSpread(t *testing.T, size int, run func(w *world)) {
	simulate(t, size, func(w *world) {
		w.locked(func() { w.spread = true })
		run(w)
	})
}

// agreed returns the master of each client as a digit. All hosts but those away must name the same.
func (w *world) agreed(away ...int) (named string) {
	w.t.Helper()
	for _, h := range w.hosts {
		if slices.Contains(away, h.index) {
			continue
		}
		own := ""
		for i := range clients {
			m, ok := h.Master(clientAddr(i))
			if !ok {
				w.t.Fatalf("%s names no master", h.node.Name)
			}
			own += m.Name[1:]
		}
		if named != "" && own != named {
			w.t.Fatalf("%s names %s, and others %s", h.node.Name, own, named)
		}
		named = own
	}
	return named
}

func (w *world) expectAgreed(want string) {
	w.t.Helper()
	if got := w.agreed(); got != want {
		w.t.Fatalf("the clients' masters are %s, want %s", got, want)
	}
}

// expectEven checks that just the hosts with these digits have clients, and about equally many.
func (w *world) expectEven(named, hosts string) {
	w.t.Helper()
	for _, host := range strings.Split(hosts, "") {
		mean := clients / len(hosts)
		if n := strings.Count(named, host); n < mean-5 || n > mean+5 || strings.Trim(named, hosts) != "" {
			w.t.Fatalf("the clients' masters are %s, want even shares of %s", named, hosts)
		}
	}
}

func TestOnlyTheClientsOfALostNodeMove(t *testing.T) {
	for lost := range 3 { // The first also keeps the shares.
		simulateSpread(t, 3, func(w *world) {
			before := w.agreed()
			w.expectEven(before, "012")
			w.cut(lost)
			w.pass(notice + probeEvery)
			after := w.agreed(lost)
			w.expectEven(after, strings.ReplaceAll("012", fmt.Sprint(lost), ""))
			w.pass(10 * time.Second)
			for i := range clients {
				from, to := before[i:i+1], after[i:i+1]
				var want []string
				if from == fmt.Sprint(lost) {
					want = []string{
						fmt.Sprintf("+sdown master mymaster n%s 7379", from),
						fmt.Sprintf("+odown master mymaster n%s 7379 #quorum 1/1", from),
						fmt.Sprintf("+switch-master mymaster n%s 7379 n%s 7379", from, to),
						fmt.Sprintf("+sdown slave n%s:7379 n%[1]s 7379 @ mymaster n%s 7379", from, to),
					}
				}
				if got := w.hosts[(lost+1)%3].eventsFor(clientAddr(i)); !slices.Equal(got, want) {
					t.Fatalf("a client goes from %s to %s and is told %q", from, to, got)
				}
			}
			for _, h := range w.hosts {
				if (h.evicted > 0) != (h.index == lost) {
					t.Errorf("%s has evicted its clients %d times", h.node.Name, h.evicted)
				}
			}

			w.heal()
			w.pass(evenAfter - time.Second)
			w.expectAgreed(after)
			w.pass(5 * time.Second)
			w.expectEven(w.agreed(), "012")
		})
	}
}

func TestSharesStay(t *testing.T) {
	for name, fault := range map[string]func(w *world){
		"the link from the keeper to a node breaks": func(w *world) { w.cut(0, 1) },
		"a link between others breaks":              func(w *world) { w.cut(1, 2) },
		"a node restarts at once":                   func(w *world) { w.hosts[1].stop(); w.hosts[1].start() },
		"the keeper restarts at once":               func(w *world) { w.hosts[0].stop(); w.hosts[0].start() },
	} {
		t.Run(name, func(t *testing.T) {
			simulateSpread(t, 3, func(w *world) {
				before := w.agreed()
				fault(w)
				w.pass(evenAfter + time.Minute)
				w.expectAgreed(before)
			})
		})
	}
}

func TestKeeperInAMinorityMovesNobody(t *testing.T) {
	simulateSpread(t, 5, func(w *world) {
		before := w.agreed()
		w.cut(0, 2, 3, 4)
		w.cut(1, 2, 3, 4)
		w.pass(time.Minute)
		after := w.agreed(0, 1)
		w.expectEven(after, "234")
		for i := range clients {
			if before[i] >= '2' && after[i] != before[i] {
				t.Fatalf("the clients' masters go from %s to %s", before, after)
			}
		}
		w.heal()
		w.pass(time.Minute)
		w.expectAgreed(after)
	})
}

func TestNodeThatHasReturnedInheritsFirst(t *testing.T) {
	simulateSpread(t, 3, func(w *world) {
		w.agreed()
		for _, h := range w.hosts {
			w.locked(func() { h.closing = true })
			w.pass(3 * probeEvery)
			w.expectEven(w.agreed(h.index), strings.ReplaceAll("012", fmt.Sprint(h.index), ""))
			w.locked(func() { h.closing = false })
			w.pass(10 * time.Second)
		}
	})
}

func TestSpreadingBeginsAndEnds(t *testing.T) {
	simulate(t, 4, func(w *world) {
		w.locked(func() { w.spares = []string{"id-n3"} })
		single := strings.Repeat("0", clients)
		w.expectAgreed(single)
		text, err := json.Marshal(w.hosts[0].message())
		if want := `"vouches":true}`; err != nil || !strings.HasSuffix(string(text), want) {
			t.Errorf("a message has more than the released fields: %s, %v", text, err)
		}
		w.locked(func() { w.spread = true })
		w.pass(settleAfter + 2*time.Second)
		w.expectEven(w.agreed(), "012")
		w.locked(func() { w.hosts[2].declines = true })
		w.pass(settleAfter + 2*time.Second)
		w.expectAgreed(single)
	})
}

// After any faults the hosts agree, keep to their choice, and at last share the clients.
func TestRandomFaultsWhileSpread(t *testing.T) {
	for seed := range testsize.Pick[uint64](3, 15) {
		simulateSpread(t, 5, func(w *world) {
			w.agreed()
			w.disturb(rand.New(rand.NewPCG(seed, 0)))
			w.heal()
			w.pass(settleAfter + 5*time.Second)
			first := w.agreed()
			w.pass(time.Minute)
			w.expectAgreed(first)
			w.pass(evenAfter)
			if got := w.hosts[0].message().Shares; got.compare(got.even(got.nodes())) != 0 || len(got) != 5 {
				t.Fatalf("seed %d: the shares are %v", seed, got)
			}
		})
	}
}

// If this fails, clients are sent back to a flapping host, and lose their connections at each flap.
func TestFlappingHostGetsNoClientsBack(t *testing.T) {
	simulateSpread(t, 4, func(w *world) {
		w.agreed()
		for range 2 * evenAfter / (12 * time.Second) {
			w.cut(0, 1, 2, 3)
			w.pass(3 * time.Second)
			w.heal()
			w.pass(9 * time.Second)
		}
		w.expectEven(w.agreed(), "123")
		if switches := w.hosts[1].switches; switches > 3 {
			w.t.Errorf("%d switches, want one to each other host", switches)
		}
	})
}
