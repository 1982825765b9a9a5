package transport

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/memnet"
	"shardkv/internal/version"
)

// host is a machine whose release may change between two starts.
type host struct {
	id        Identity
	disk      atomic.Uint32 // the saved cluster version
	transport atomic.Pointer[Transport]
}

// start runs a release that supports versions up to supports. Each request and
// answer is the version of its sender, which the receiver must have on disk.
func (h *host) start(t *testing.T, mem *memnet.Network, supports version.Cluster) *Transport {
	if old := h.transport.Load(); old != nil {
		old.Close()
	}
	h.disk.CompareAndSwap(0, uint32(version.V1))
	supports = max(supports, version.Cluster(h.disk.Load())) // An older release would not start.
	tr, err := Open(t.Context(), Config{
		Listen: h.id.Node, Net: mem.Host(h.id.Node), Identity: func() Identity { return h.id },
		Resolve: func(node string) (string, error) { return node, nil },
		Version: version.Cluster(h.disk.Load()),
		SaveVersion: func(v version.Cluster) error {
			if v > supports {
				return errors.New("too old")
			}
			h.disk.Store(uint32(v))
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	tr.Handle(kindEcho, func(_ context.Context, _ string, req []byte) ([]byte, error) {
		h.receive(t, req)
		return []byte{byte(tr.Version())}, nil
	})
	h.transport.Store(tr)
	t.Cleanup(func() { tr.Close() })
	return tr
}

func (h *host) receive(t *testing.T, message []byte) {
	if disk := h.disk.Load(); uint32(message[0]) > disk {
		t.Errorf("%s has version %d on disk and received a message of version %d", h.id.Node, disk, message[0])
	}
}

func (h *host) ask(t *testing.T, to *host) error {
	tr := h.transport.Load()
	answer, err := tr.Ask(within(t, time.Second), to.id.Node, kindEcho, []byte{byte(tr.Version())})
	if err == nil {
		h.receive(t, answer)
	}
	return err
}

// Hosts are upgraded, rolled back and raised at random, also while an old one
// is connected. If this fails, an old release can be sent what it would misread.
func TestNewFormatsReachOnlyFencedNodes(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			random, mem := rand.New(rand.NewPCG(seed, 0)), memnet.New()
			var hosts []*host
			for i := range 4 {
				hosts = append(hosts, &host{id: identity(fmt.Sprint("n", i))})
				hosts[i].start(t, mem, version.V1)
			}
			var wg sync.WaitGroup
			for range 12 {
				for i, from := range hosts {
					to := hosts[(i+1+random.IntN(3))%4]
					wg.Go(func() { _ = from.ask(t, to) })
				}
				if h := hosts[random.IntN(4)]; random.IntN(3) == 0 {
					_ = h.transport.Load().Raise(version.V2)
				} else {
					h.start(t, mem, version.Cluster(1+random.IntN(2)))
				}
				wg.Wait()
				<-time.After(redialPause)
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		})
	}
}

func TestVersionSpreadsByHandshake(t *testing.T) {
	for _, c := range []struct {
		name            string
		raised, cluster string // the cluster ids of the raised node and of its peer
		supports, want  version.Cluster
	}{
		{"member", "c1", "c1", version.V2, version.V2},
		{"newcomer", "c1", "", version.V2, version.V2},
		{"while forming", "", "", version.V2, version.V2},
		{"old release", "c1", "c1", version.V1, version.V1},
		{"another cluster", "c2", "c1", version.V2, version.V1},
		{"stranger", "", "c1", version.V2, version.V1},
	} {
		for _, raisedDials := range []bool{true, false} {
			mem, raised, peer := memnet.New(), &host{id: identity("a")}, &host{id: identity("b")}
			raised.id.Cluster, peer.id.Cluster = c.raised, c.cluster
			peer.start(t, mem, c.supports)
			if err := raised.start(t, mem, version.V2).Raise(version.V2); err != nil {
				t.Fatal(err)
			}
			from, to := peer, raised
			if raisedDials {
				from, to = to, from
			}
			err := from.ask(t, to)
			if got := version.Cluster(peer.disk.Load()); got != c.want || errors.Is(err, ErrRefused) != (c.want == version.V1) {
				t.Errorf("%s, dialed by %s: the peer is at version %d, want %d; call: %v", c.name, from.id.Node, got, c.want, err)
			}
		}
	}
}
