package interest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/testsize"
	"shardkv/internal/wire"
)

const tick = 10 // ms

// topics are what clients subscribe to, each with a channel that it matches.
var topics = [][2]string{{"a", "a"}, {"b", "b"}, {"c", "c"}, {"p*", "px"}, {"q*", "qx"}}

type subscription struct {
	topic     [2]string
	since     int64
	confirmed bool
}

// node is one process. A restart makes a new one with the same id.
type node struct {
	id     string
	start  int64
	rate   int64 // of its clock, in percent
	leases Leases
	grants Grants
	subs   []*subscription
}

type world struct {
	*rand.Rand
	now    int64
	ids    []string
	nodes  map[string]*node
	events map[int64][]func()
	faulty bool
	cut    map[string]int64 // the node is cut off until then
}

func (w *world) clock(n *node) int64 { return (w.now - n.start) * n.rate / 100 }

func (w *world) boot(id string) {
	n := &node{id: id, start: w.now, rate: 96 + w.Int64N(9)}
	if w.nodes[id] != nil {
		n.grants = Restarted(0)
	}
	w.nodes[id] = n
}

// send loses, repeats, delays and so reorders a message.
func (w *world) send(from, to string, deliver func(*node)) {
	copies, delay := 1, int64(1)
	if w.faulty {
		copies, delay = []int{0, 1, 1, 1, 1, 2}[w.IntN(6)], []int64{2, 2, 30, 300}[w.IntN(4)]
	}
	for ; copies > 0 && w.now >= w.cut[from] && w.now >= w.cut[to]; copies-- {
		at := w.now + tick*(1+w.Int64N(delay))
		w.events[at] = append(w.events[at], func() { deliver(w.nodes[to]) })
	}
}

// call serves a request at whichever process has that id, and answers only the process that asked.
func (w *world) call(from *node, to string, serve func(*node) (answered func())) {
	w.send(from.id, to, func(n *node) {
		answered := serve(n)
		w.send(to, from.id, func(back *node) {
			if back == from {
				answered()
			}
		})
	})
}

func (w *world) renew(p *node) {
	for _, r := range p.leases.Renew(w.ids, w.clock(p)) {
		w.call(p, r.Node, func(s *node) func() {
			var channels, patterns []string
			for _, sub := range s.subs {
				if name := sub.topic[0]; strings.HasSuffix(name, "*") {
					patterns = append(patterns, name)
				} else {
					channels = append(channels, name)
				}
			}
			f, _ := NewFilter(channels, patterns)
			encoded, granted := f.Append(nil), s.grants.Grant(p.id, w.clock(s))
			return func() { p.leases.Answered(r, ReadFilter(wire.NewReader(encoded)), granted) }
		})
	}
}

func (w *world) subscribe(s *node) {
	topic := topics[w.IntN(len(topics))]
	if !slices.ContainsFunc(s.subs, func(sub *subscription) bool { return sub.topic == topic }) {
		for _, r := range s.grants.Added(w.clock(s)) {
			w.call(s, r.Node, func(p *node) func() {
				p.leases.Revoke(s.id)
				return func() { s.grants.Revoked(r) }
			})
		}
	}
	s.subs = append(s.subs, &subscription{topic: topic, since: w.now})
}

func (w *world) skips(p, s *node, channel string) bool {
	f, ok := p.leases.Filter(s.id, w.clock(p))
	return ok && !f.Matches([]byte(channel))
}

func (w *world) step() error {
	w.now += tick
	for _, deliver := range w.events[w.now] {
		deliver()
	}
	delete(w.events, w.now)
	for _, id := range w.ids {
		switch n, lot := w.nodes[id], w.IntN(1000); {
		case lot < 40:
			w.renew(n)
		case !w.faulty:
		case lot < 47:
			w.subscribe(n)
		case lot < 57 && len(n.subs) > 0:
			n.subs = n.subs[1:]
		case lot == 57:
			w.boot(id)
		case lot == 58:
			w.cut[id] = w.now + w.Int64N(3*Term)
		}
	}
	return w.check()
}

// check confirms what may be confirmed. No publisher may then leave its node out.
func (w *world) check() error {
	for _, id := range w.ids {
		s := w.nodes[id]
		for _, sub := range s.subs {
			sub.confirmed = sub.confirmed || s.grants.Wait(w.clock(s)) == 0
			if !sub.confirmed && w.now-sub.since > 2*hold*100/s.rate+tick { // after a restart, and then for a lease
				return fmt.Errorf("%s has not confirmed %s after %d ms", id, sub.topic[0], w.now-sub.since)
			}
			for _, p := range w.ids {
				if sub.confirmed && w.skips(w.nodes[p], s, sub.topic[1]) {
					return fmt.Errorf("%s leaves out %s, which has confirmed %s", p, id, sub.topic[0])
				}
			}
		}
	}
	return nil
}

func simulate(seed uint64) error {
	w := &world{
		Rand: rand.New(rand.NewPCG(seed, 0)), ids: []string{"x", "y", "z"},
		nodes: map[string]*node{}, events: map[int64][]func(){}, cut: map[string]int64{},
	}
	for _, id := range w.ids {
		w.boot(id)
	}
	skipped := map[[2]string]bool{} // once the faults have ended
	for w.now < 60*Term {
		w.faulty = w.now < 45*Term
		if err := w.step(); err != nil {
			return fmt.Errorf("at %d ms: %w", w.now, err)
		}
		for _, p := range w.ids {
			for _, s := range w.ids {
				if !w.faulty && w.skips(w.nodes[p], w.nodes[s], "nobody's") {
					skipped[[2]string{p, s}] = true
				}
			}
		}
	}
	if len(skipped) != len(w.ids)*len(w.ids) {
		return fmt.Errorf("after the faults only these leases came about: %v", skipped)
	}
	return nil
}

// Under lost, late and repeated messages, partitions, restarts and clocks of different rates,
// a confirmed subscription is never left out, none waits long, and leases come about again.
func TestSimulation(t *testing.T) {
	for seed := range testsize.Pick[uint64](20, 100) {
		if err := simulate(seed); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func TestTooManySubscriptionsMakeNoFilter(t *testing.T) {
	for _, c := range [][2][]string{
		{make([]string, MaxChannels+1), nil}, {nil, make([]string, MaxPatterns+1)}, {nil, {strings.Repeat("*", maxPatternBytes+1)}},
	} {
		if _, ok := NewFilter(c[0], c[1]); ok {
			t.Errorf("a filter for %d channels and %d patterns", len(c[0]), len(c[1]))
		}
	}
}

func FuzzFilter(f *testing.F) {
	seed, _ := NewFilter([]string{"a", "b"}, []string{"p*"})
	f.Add(seed.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		once := ReadFilter(wire.NewReader(b)).Append(nil)
		if again := ReadFilter(wire.NewReader(once)).Append(nil); !slices.Equal(once, again) {
			t.Errorf("%x is read again as %x", once, again)
		}
	})
}
