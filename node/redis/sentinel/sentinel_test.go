package sentinel

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/testsize"
	"shardkv/internal/transport"
	"shardkv/node/redis/sentinel/demand"
)

// notice is how long a node takes to notice that another has fallen silent.
const notice = 3 * time.Second

var anyClient = netip.MustParseAddr("192.0.2.1")

// world is a cluster in which a node serves while it reaches a majority. Calls over a broken link hang.
type world struct {
	t      *testing.T
	mu     sync.Mutex
	hosts  []*host
	broken map[[2]int]time.Time // since when
	calls  int
	leader string
	spread bool
	// With oneGroup, each client asks so much of a core of its master, in 100 commands a second.
	oneGroup  bool
	perClient float64
	old       bool         // the cluster is at version 8
	writing   []netip.Addr // clients that never finish their write
	blocked   []netip.Addr // clients with a pop that never ends
	plain     []netip.Addr // clients that do not subscribe
	proxied   []netip.Addr // subscribers whose data comes from another address
	spares    []string     // ids of the hosts that vote in no group
}

type host struct {
	*Service
	w       *world
	index   int
	node    Node
	handler transport.Handler
	stop    func()

	closing           bool
	switches, evicted int
	declines          bool // its file turns spreading off
	published         []event
	used              demand.Usage
	holds             []heldWrites
	holdTakes         time.Duration
	heldFor           time.Duration // the first of leavers
}

func simulate(t *testing.T, size int, run func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, broken: map[[2]int]time.Time{}}
		for i := range size {
			name := fmt.Sprint("n", i)
			w.hosts = append(w.hosts, &host{w: w, index: i, node: Node{"id-" + name, name, name + ":7379"}})
		}
		t.Cleanup(func() { w.pass(holdLimit) }) // Holds outlast Run.
		for _, h := range w.hosts {
			h.start()
			t.Cleanup(func() { h.stop() })
		}
		w.pass(time.Second)
		run(w)
	})
}

func (h *host) start() {
	count := func(n *int) { h.w.locked(func() { *n++ }) }
	h.Service = New(Config{
		Self: h.node, Net: h, Others: h.others, Switched: func(_, _ Node) { count(&h.switches) },
		Evict: func(wasMaster bool) {
			if wasMaster {
				count(&h.evicted)
			}
		},
		Names: []string{"mymaster"},
		Publish: func(channel, payload string, to func(netip.Addr) bool) {
			h.w.locked(func() { h.published = append(h.published, event{channel + " " + payload, to}) })
		},
		Votes: func(id string) (votes bool) {
			h.w.locked(func() { votes = !slices.Contains(h.w.spares, id) })
			return votes
		},
		Spreads: func() (spreads bool) {
			h.w.locked(func() { spreads = h.w.spread && !h.declines })
			return spreads
		},
		OneGroup: func() (one bool) {
			h.w.locked(func() { one = h.w.oneGroup })
			return one
		},
		Usage: h.usage, Version: h.w.version, Clients: func() Clients { return h },
		Leader: func() (id string) {
			h.w.locked(func() { id = h.w.leader })
			return id
		},
		Serves: func() (serves bool) {
			h.w.locked(func() { serves = !h.closing })
			return serves && len(h.others())+1 > len(h.w.hosts)/2
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { h.Run(ctx) })
	h.stop = func() { cancel(); wg.Wait() }
}

func (h *host) others() (nodes []Node) {
	h.w.locked(func() {
		for _, o := range h.w.hosts {
			if since, broken := h.w.broken[[2]int{h.index, o.index}]; o != h && (!broken || time.Since(since) < notice) {
				nodes = append(nodes, o.node)
			}
		}
	})
	return nodes
}

func (h *host) Handle(_ transport.Kind, handler transport.Handler) {
	h.w.locked(func() { h.handler = handler })
}

func (h *host) Ask(ctx context.Context, id string, _ transport.Kind, req []byte) ([]byte, error) {
	var handler transport.Handler
	h.w.locked(func() {
		h.w.calls++
		to := slices.IndexFunc(h.w.hosts, func(o *host) bool { return o.node.ID == id })
		if _, broken := h.w.broken[[2]int{h.index, to}]; !broken {
			handler = h.w.hosts[to].handler
		}
	})
	if handler == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return handler(ctx, h.node.ID, req)
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// cut breaks the links from a host to others, or to all others if none is named.
func (w *world) cut(from int, to ...int) {
	w.locked(func() {
		for i := range w.hosts {
			if _, broken := w.broken[[2]int{from, i}]; !broken && (to == nil || slices.Contains(to, i)) {
				w.broken[[2]int{from, i}], w.broken[[2]int{i, from}] = time.Now(), time.Now()
			}
		}
	})
}

func (w *world) heal() { w.locked(func() { clear(w.broken) }) }

// expect compares the master that each host names; "-" is none.
func (w *world) expect(want string) {
	w.t.Helper()
	if got := w.named(); got != want {
		w.t.Fatalf("the hosts name %s, want %s", got, want)
	}
}

func (w *world) named() (names string) {
	for _, h := range w.hosts {
		if m, ok := h.Master(anyClient); ok {
			names += m.Name[1:]
		} else {
			names += "-"
		}
	}
	return names
}

func TestSilentUntilAsked(t *testing.T) {
	simulate(t, 3, func(w *world) {
		before := w.calls
		w.cut(0)
		w.pass(time.Minute)
		if w.calls != before || w.hosts[0].evicted > 0 {
			t.Errorf("%d calls and %d evictions", w.calls-before, w.hosts[0].evicted)
		}
	})
}

func TestFailoverWithoutFailback(t *testing.T) {
	for _, size := range []int{3, 4, 9} {
		simulate(t, size, func(w *world) {
			w.expect("000000000"[:size])
			w.cut(0)
			w.pass(notice + probeEvery)
			w.expect("-11111111"[:size])
			w.pass(10 * time.Second)
			w.heal()
			w.pass(time.Minute)
			w.expect("111111111"[:size])
			for _, h := range w.hosts {
				if h.switches != 1 || (h.evicted > 1) != (h.index == 0) {
					t.Errorf("%s: %d switches and %d evictions", h.node.Name, h.switches, h.evicted)
				}
			}
		})
	}
}

func TestMasterStays(t *testing.T) {
	for name, fault := range map[string]func(w *world){
		"one link to it breaks": func(w *world) { w.cut(0, 1) },
		"another is cut off":    func(w *world) { w.cut(4) },
		"a minority is cut off": func(w *world) { w.cut(3, 0, 1, 2); w.cut(4, 0, 1, 2) },
		"another restarts":      func(w *world) { w.hosts[1].stop(); w.hosts[1].start() },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 5, func(w *world) {
				w.expect("00000")
				fault(w)
				w.pass(time.Minute)
				w.heal()
				w.pass(time.Minute)
				w.expect("00000")
				if m, _ := w.hosts[0].Master(anyClient); m.Epoch != 1 {
					t.Errorf("epoch %d", m.Epoch)
				}
			})
		})
	}
}

func TestMasterResigns(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.expect("000")
		w.locked(func() { w.hosts[0].closing = true })
		w.pass(3 * probeEvery)
		w.expect("111")

		h := w.hosts[1]
		h.stop()
		w.locked(func() { h.node.Addr = "elsewhere:7379" })
		h.start()
		w.pass(downAfter)
		if m, _ := w.hosts[2].Master(anyClient); m.Addr == "n1:7379" {
			t.Errorf("the old address is still named: %+v", m)
		}
	})
}

// disturb breaks links and restarts hosts at random.
func (w *world) disturb(r *rand.Rand) {
	for range 20 {
		switch h := w.hosts[r.IntN(5)]; r.IntN(6) {
		case 0:
			w.cut(h.index)
		case 1, 2:
			w.cut(h.index, r.IntN(5), r.IntN(5))
		case 3:
			w.heal()
		case 4:
			h.stop()
			h.start()
		default:
			h.Master(anyClient)
		}
		w.pass(time.Duration(1+r.IntN(4000)) * time.Millisecond)
	}
}

// After any faults the hosts agree, and then keep to their choice.
func TestRandomFaults(t *testing.T) {
	for seed := range testsize.Pick[uint64](5, 25) {
		simulate(t, 5, func(w *world) {
			w.disturb(rand.New(rand.NewPCG(seed, 0)))
			w.heal()
			w.pass(5 * time.Second)
			first, _ := w.hosts[0].Master(anyClient)
			w.pass(20 * time.Second)
			for _, h := range w.hosts {
				if m, ok := h.Master(anyClient); !ok || m != first {
					t.Fatalf("seed %d: %s names %+v, not %+v", seed, h.node.Name, m, first)
				}
			}
		})
	}
}

func TestMasterFollowsALeaderThatStays(t *testing.T) {
	simulate(t, 3, func(w *world) {
		lead := func(host int, d time.Duration) {
			w.locked(func() { w.leader = w.hosts[host].node.ID })
			w.pass(d)
		}
		lead(1, time.Second)
		w.expect("111")
		for range 3 { // The leadership comes back in time.
			lead(2, followAfter/2)
			lead(1, time.Second)
		}
		w.expect("111")
		w.cut(1, 2)
		lead(2, time.Minute)
		w.expect("111")
		w.heal()
		w.pass(time.Minute)
		w.expect("222")
		for _, h := range w.hosts {
			if h.switches != 1 || h.evicted != 0 || h.Serving() != "id-n2" {
				t.Errorf("%s: %d switches, %d evictions, and %q serves", h.node.Name, h.switches, h.evicted, h.Serving())
			}
		}
	})
}

func TestMasterIsAVoter(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.locked(func() { w.spares = []string{"id-n0", "id-n2"} })
		w.expect("11111")
		w.cut(1)
		w.pass(notice + probeEvery)
		w.expect("3-333")
		w.heal()
		w.locked(func() { w.spares = []string{"id-n0", "id-n1", "id-n3"} })
		w.pass(followAfter + 2*time.Second)
		w.expect("22222")
	})
}
