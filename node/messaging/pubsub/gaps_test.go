package pubsub

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/calltest"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
	"shardkv/node/messaging/gaps"
	"shardkv/node/messaging/presence"
	"shardkv/node/peers/peercall"
)

var nodeIDs = []string{"a", "b", "c"}

// world is three brokers, whose links fail and whose processes crash.
type world struct {
	t       *testing.T
	net     calltest.Network
	version version.Cluster
	dir     string
	brokers map[string]*Broker
	stops   map[string]func()
	readers []*reader
	sent    []sent // by the number of the message

	mu       sync.Mutex
	dead     map[string]bool
	isolated string
	since    time.Time // of the isolation
	link     [2]string // that is cut
	fault    calltest.Fault
}

type sent struct {
	by      *Broker
	channel string
}

// reader is a subscriber that should get the messages of a channel from a number on.
type reader struct {
	conn
	*Subscriber
	node, channel string
	first         int
	got           []int
}

func (r *reader) closed() bool { return r.interrupts.Load() > 0 }

func inWorld(t *testing.T, v version.Cluster, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, version: v, dir: t.TempDir(), brokers: map[string]*Broker{}, stops: map[string]func(){}, dead: map[string]bool{}}
		w.net.Inject(w.judge)
		for _, node := range nodeIDs {
			w.start(node)
			defer w.crash(node)
		}
		w.pass(2 * time.Second)
		test(w)
	})
}

func (w *world) pass(d time.Duration) { <-time.After(d) }

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) judge(from, to string) calltest.Fault {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.dead[from] || w.dead[to]:
		return calltest.Refuse
	case from == w.isolated || to == w.isolated, w.link == [2]string{from, to}, w.link == [2]string{to, from}:
		return w.fault
	}
	return calltest.None
}

// view takes an isolated node for dead after three seconds.
func (w *world) view(self string) presence.View {
	w.mu.Lock()
	defer w.mu.Unlock()
	noticed := w.isolated != "" && time.Since(w.since) > 3*time.Second
	v := presence.View{Quorum: !noticed || w.isolated != self}
	for _, node := range nodeIDs {
		if node == self {
			continue
		}
		v.Known = append(v.Known, node)
		if !w.dead[node] && v.Quorum && (!noticed || w.isolated != node) {
			v.Live = append(v.Live, node)
		}
	}
	return v
}

func (w *world) isolate(node string, f calltest.Fault) {
	w.change(func() { w.isolated, w.since, w.fault = node, time.Now(), f })
}

func (w *world) cut(a, b string, f calltest.Fault) {
	w.change(func() { w.link, w.fault = [2]string{a, b}, f })
}

func (w *world) heal() { w.change(func() { w.isolated, w.link = "", [2]string{} }) }

func (w *world) start(node string) {
	net := port{Port: w.net.Port(node), version: w.version}
	b := New(net, func() []string { return w.view(node).Live }, nil)
	b.SetView(func() presence.View { return w.view(node) })
	b.SetMarker(filepath.Join(w.dir, node))
	clientsCall.Handle(net, func(_ context.Context, _ string, req []byte) (peercall.None, error) {
		if args, _ := kv.ReadItem(req); fmt.Sprintf("%s", args) == "[CLIENT KILL TYPE pubsub]" {
			b.Disconnect(anyTopic)
		}
		return peercall.None{}, nil
	})
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { b.Watch(ctx, func() { b.Disconnect(anyTopic) }) })
	w.brokers[node] = b
	w.stops[node] = func() {
		cancel()
		watching.Wait()
		b.Close()
	}
	w.change(func() { w.dead[node] = false })
}

func (w *world) crash(node string) {
	w.change(func() { w.dead[node] = true })
	w.brokers[node].Disconnect(anyTopic)
	w.stops[node]()
}

func (w *world) subscribe(node string, k Kind, name, channel string) *reader {
	r := &reader{node: node, channel: channel}
	r.Subscriber = w.brokers[node].NewSubscriber(&r.conn)
	r.Subscribe(k, name)
	r.first = len(w.sent)
	w.readers = append(w.readers, r)
	return r
}

func (w *world) listen(node string) *reader { return w.subscribe(node, Channel, "news", "news") }

// publish sends a message to "news" ten times a second.
func (w *world) publish(node string, lasts time.Duration) {
	for end := time.Now().Add(lasts); time.Now().Before(end); w.pass(100 * time.Millisecond) {
		w.brokers[node].Publish(numbered(len(w.sent)))
		w.sent = append(w.sent, sent{w.brokers[node], "news"})
	}
}

// overflow sends more than fits the queue of a lagging peer.
func (w *world) overflow(node string, k Kind, channel string) {
	m := Message{Kind: k, Channel: []byte(channel), Payload: make([]byte, maxLag/8)}
	for range 9 {
		w.brokers[node].Publish(m)
	}
}

// check lets the cluster settle. A reader must then have all messages, or be closed with none after a gap.
func (w *world) check() {
	w.t.Helper()
	w.pass(20 * time.Second)
	for _, r := range w.readers {
		r.got = append(r.got, received(r.Subscriber)...)
		if distinct := slices.Compact(slices.Sorted(slices.Values(r.got))); len(distinct) != len(r.got) {
			w.t.Fatalf("TWICE: a reader at %s got %v", r.node, r.got)
		}
		missed := map[*Broker]bool{}
		last := map[*Broker]int{}
		for n := r.first; n < len(w.sent); n++ {
			switch m, at := w.sent[n], slices.Index(r.got, n); {
			case m.channel != r.channel:
			case at < 0 && !r.closed():
				w.t.Fatalf("SILENT: a reader at %s lacks message %d, and is connected", r.node, n)
			case at < 0:
				missed[m.by] = true
			case missed[m.by] || at < last[m.by]:
				w.t.Fatalf("ORDER: a reader at %s got message %d after a gap or a later one", r.node, n)
			default:
				last[m.by] = at
			}
		}
	}
}

func (w *world) wantOpen(open bool, readers ...*reader) {
	w.t.Helper()
	for i, r := range readers {
		if r.closed() == open {
			w.t.Errorf("CLOSED: reader %d of %s at %s: %v", i, r.channel, r.node, r.closed())
		}
	}
}

// If this fails, a subscriber misses a message and stays connected.
func TestNoGapIsSilent(t *testing.T) {
	for seed := range testsize.Pick[uint64](8, 100) {
		inWorld(t, version.Latest, func(w *world) {
			t.Log("seed", seed)
			random := rand.New(rand.NewPCG(seed, 0))
			pick := func() string { return nodeIDs[random.IntN(len(nodeIDs))] }
			for range 6 {
				w.readers = nil
				publisher := pick()
				fault := calltest.Fault(1 + random.IntN(int(calltest.Faults)-1))
				for _, node := range nodeIDs {
					w.listen(node)
				}
				if random.IntN(2) == 0 {
					w.isolate(pick(), fault)
				} else {
					w.cut(publisher, pick(), fault)
				}
				w.publish(publisher, time.Duration(random.IntN(25_000))*time.Millisecond)
				w.listen(pick())
				w.publish(publisher, time.Second)
				if random.IntN(3) == 0 {
					w.crash(publisher)
					w.start(publisher)
				}
				w.heal()
				w.publish(publisher, time.Duration(random.IntN(2))*time.Second)
				w.check()
			}
		})
	}
}

// If this fails, a stall, a restart or another channel's loss disconnects a subscriber that has missed nothing.
func TestOnlyAGapDisconnects(t *testing.T) {
	for _, v := range []version.Cluster{version.NumberedMessages - 1, version.Latest} {
		inWorld(t, v, func(w *world) {
			r := w.listen("b")
			for _, node := range []string{"a", "b"} {
				w.isolate(node, calltest.Hang)
				w.publish("a", 7*time.Second)
				w.heal()
				w.check()
			}
			w.crash("c")
			w.publish("a", 30*time.Second)
			w.start("c")
			restarted := w.listen("c")
			w.publish("a", 2*time.Second)
			w.crash("a")
			w.start("a")
			w.publish("a", time.Second)
			w.check()
			w.wantOpen(true, r, restarted)

			lost := []*reader{w.subscribe("b", Channel, "big", "big"), w.subscribe("b", Pattern, "b*", "big")}
			others := []*reader{r, w.subscribe("b", Pattern, "n*", "news"), w.subscribe("b", ShardChannel, "big", "big")}
			w.isolate("b", calltest.Hang)
			w.overflow("a", Channel, "big")
			w.heal()
			w.check()
			w.wantOpen(false, lost...)
			w.wantOpen(v == version.Latest, others...)
			w.wantOpen(true, restarted)

			sharded := w.subscribe("b", ShardChannel, "big", "big")
			w.isolate("b", calltest.Refuse)
			w.overflow("a", ShardChannel, "big")
			w.heal()
			w.check()
			w.wantOpen(false, sharded)
		})
	}
}

// If this fails, a notice for a node's earlier process disconnects the subscribers of its next one.
func TestRestartedNodeIsNotBehind(t *testing.T) {
	for _, idle := range []time.Duration{0, time.Second} {
		inWorld(t, version.Latest, func(w *world) {
			w.isolate("b", calltest.Hang)
			w.publish("a", time.Second)
			w.crash("a")
			w.crash("b")
			w.heal()
			w.start("b")
			w.pass(idle)
			r := w.listen("b")
			w.check()
			w.wantOpen(true, r)
		})
	}
}

// If this fails, a subscriber waits for ever for messages that will not come.
func TestWitnessesTellOfAGap(t *testing.T) {
	inWorld(t, version.Latest, func(w *world) {
		r, other := w.listen("b"), w.subscribe("b", Channel, "other", "other")
		w.cut("a", "b", calltest.Hang)
		w.publish("a", time.Second)
		w.check()
		w.wantOpen(false, r)
		w.wantOpen(true, other)
	})
	inWorld(t, version.Latest, func(w *world) {
		r, other := w.listen("b"), w.listen("c")
		w.isolate("b", calltest.Hang)
		w.publish("a", time.Second)
		w.crash("a")
		w.heal()
		w.check()
		w.wantOpen(false, r)
		w.wantOpen(true, other)
	})
}

// If this fails, a subscriber never hears that a transaction in doubt may have owed it a message.
func TestLoseDisconnectsOnAllNodes(t *testing.T) {
	inWorld(t, version.Latest, func(w *world) {
		here := w.subscribe("a", Channel, "owed", "owed")
		there := w.subscribe("b", Pattern, "ow*", "owed")
		bystander := w.listen("b")
		w.brokers["a"].Lose(gaps.Loss{Channels: []gaps.Channel{{Name: "owed"}}})
		w.publish("a", time.Second)
		w.check()
		if !here.closed() || !there.closed() || bystander.closed() {
			t.Errorf("closed: here %t, there %t, the bystander %t", here.closed(), there.closed(), bystander.closed())
		}
		w.brokers["a"].Lose(gaps.Loss{All: true})
		w.check()
		if !bystander.closed() {
			t.Error("a loss of all channels has spared a subscriber")
		}
	})
}
