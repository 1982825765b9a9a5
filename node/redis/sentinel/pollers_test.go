package sentinel

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// poll has each client ask a random host every second for a minute, and returns the last warning of any host.
func (w *world) poll(repeated bool, seenAs func(client, host int) netip.Addr) (warning string) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 60 {
		for client := range clients / 2 {
			host := random.IntN(len(w.hosts))
			w.hosts[host].Polled(seenAs(client, host), repeated)
		}
		w.pass(time.Second)
		for _, h := range w.hosts {
			for _, line := range h.Warnings() {
				warning = line
			}
		}
	}
	return warning
}

func TestPollerUnderTwoAddresses(t *testing.T) {
	for _, c := range []struct{ otherMaster, repeated bool }{{true, true}, {false, true}, {true, false}} {
		simulateSpread(t, 3, func(w *world) {
			masters := w.agreed()
			alias := clientAddr(strings.LastIndexFunc(masters, func(m rune) bool { return (byte(m) != masters[0]) == c.otherMaster }))
			got := w.poll(c.repeated, func(client, host int) netip.Addr {
				if client == 0 && host == 2 {
					return alias
				}
				return clientAddr(client)
			})
			want := fmt.Sprintf("n0 from %s and n2 from %s", clientAddr(0), alias)
			if due := c.otherMaster && c.repeated; due && !strings.Contains(got, want) || !due && got != "" {
				t.Errorf("%+v: %q", c, got)
			}
			if w.hosts[0].HasPollers() != c.repeated {
				t.Errorf("%+v: HasPollers is %v", c, !c.repeated)
			}
			w.pass(time.Minute)
			if left := w.hosts[0].Warnings(); left != nil {
				t.Errorf("after the client has gone: %q", left)
			}
		})
	}
}

func TestPollersAreBounded(t *testing.T) {
	simulateSpread(t, 3, func(w *world) {
		h := w.hosts[0]
		for i := range 2 * maxPollers {
			h.Polled(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), true)
		}
		w.pass(time.Second)
		if len(h.pollers) != maxPollers || h.message().Pollers != nil {
			t.Errorf("it keeps %d pollers and sends %d", len(h.pollers), len(h.message().Pollers))
		}
	})
}
