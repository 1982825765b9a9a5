package fdlimit

import (
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
)

func TestDivide(t *testing.T) {
	for _, c := range []struct{ limit, groups, nodes, clients, http int }{
		{1 << 20, 3, 1, 10_000, 1024},
		{12_000, 3, 1, 10_000, 1024},
		{1024, 0, 1, 616, 88},
		{1024, 3, 1, 448, 64},
		{1024, 32, 1, 224, 32},
		{1024, 3, 3, 76, 10},
		{1024, 3, 50, minConns, minConns},
	} {
		if b := divide(c.limit, 10_000, c.groups, c.nodes); b.Clients != c.clients || b.HTTP != c.http {
			t.Errorf("%+v: got %+v", c, b)
		}
	}
}

// limits is a port without connections that reports each limit it is given.
type limits chan int

func (limits) Conns() int                { return 0 }
func (l limits) LimitConns(admit, _ int) { l <- admit }

func TestClientsYieldToStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, port := divide(1024, 10_000, 3, 1), make(limits)
		go NewLimiter(b, port, slog.New(slog.DiscardHandler)).Watch(t.Context())
		if got := <-port; got != b.Clients {
			t.Errorf("the limit is %d at first, want %d", got, b.Clients)
		}
		tables := make([]*os.File, 600)
		for i := range tables {
			var err error
			if tables[i], err = os.Open(os.DevNull); err != nil {
				t.Fatal(err)
			}
		}
		if got := <-port; got <= minConns || got+len(tables)+b.headroom > 1024 {
			t.Errorf("the limit is %d beside %d files", got, len(tables))
		}
		for _, f := range tables {
			f.Close()
		}
		if got := <-port; got != b.Clients {
			t.Errorf("the limit is %d at last, want %d", got, b.Clients)
		}
	})
}

// lastLimits is a port without connections that remembers its limits.
type lastLimits struct{ admit, keep int }

func (*lastLimits) Conns() int                   { return 0 }
func (l *lastLimits) LimitConns(admit, keep int) { *l = lastLimits{admit, keep} }

func TestLowerLimitKeepsAllThatFit(t *testing.T) {
	var port lastLimits
	NewLimiter(divide(1024, 100, 3, 1), &port, slog.New(slog.DiscardHandler)).SetClients(1)
	if port != (lastLimits{admit: 1, keep: 448}) {
		t.Errorf("got %+v", port)
	}
}

func TestNewLimitStaysWithinTheOpenFiles(t *testing.T) {
	port := make(limits, 1)
	l := NewLimiter(divide(1024, 100, 3, 1), port, slog.New(slog.DiscardHandler))
	for wanted, want := range map[int]int{1: 1, 200: 200, 50_000: 448} {
		l.SetClients(wanted)
		if got := <-port; got != want {
			t.Errorf("%d clients: the limit is %d, want %d", wanted, got, want)
		}
	}
}
