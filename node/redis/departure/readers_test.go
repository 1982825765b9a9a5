package departure

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/transport"
)

// link is one of two nodes.
type link struct {
	other   *link
	handler transport.Handler
}

func (l *link) Handle(_ transport.Kind, h transport.Handler) { l.handler = h }

func (l *link) Ask(ctx context.Context, _ string, _ transport.Kind, request []byte) ([]byte, error) {
	return l.other.handler(ctx, "", request)
}

func pair() (a, b *Readers) {
	first := new(link)
	first.other = &link{other: first}
	peers := func() []string { return []string{"other"} }
	return NewReaders(first, peers), NewReaders(first.other, peers)
}

func TestReadersAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair()
		addr := netip.MustParseAddr("192.0.2.1")
		early := ProgramOf(addr, "early")
		late := ProgramOf(addr, "late")
		b.Add(early)
		go a.Run(t.Context())
		<-time.After(2 * shareEvery)
		if !a.Has(early) || a.Has(late) {
			t.Errorf("a node that starts has %v, want %v", a.all(), early)
		}
		a.Add(late)
		<-time.After(2 * shareEvery)
		if !b.Has(late) {
			t.Error("the other node is not told of a new reader")
		}
	})
}

func TestReadersAreBounded(t *testing.T) {
	a, b := pair()
	for p := range Program(maxReaders) {
		a.Add(p)
		b.Add(p + maxReaders)
	}
	if !a.Exchange(t.Context()) || len(a.all()) != maxReaders || len(b.all()) != maxReaders {
		t.Errorf("the nodes have %d and %d readers", len(a.all()), len(b.all()))
	}
}
