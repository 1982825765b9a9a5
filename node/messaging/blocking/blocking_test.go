package blocking

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/calltest"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/transport"
)

// prompt is less than any timer that could stand in for a wake-up.
const prompt = 20 * time.Millisecond

const maxKeys, maxWideKeys = 250_000, 200_000

func TestOldestIsServedFirstThroughElectionsAndMoves(t *testing.T) {
	simulate(t, func(w *world) {
		w.change(func() { w.owner = 2 })
		var clients []client
		for i := range 20 {
			clients = append(clients, w.block(nodes[i%3], "BLPOP other q q 0"))
		}
		for _, edit := range []func(){
			func() {}, func() { w.leader = "b" }, func() { w.server = 2 }, func() { w.server = 3 },
		} {
			w.change(edit)
			<-time.After(prompt)
			w.do("RPUSH q 0 1 2 3")
			for i, c := range clients[:4] {
				w.expect(c, prompt, fmt.Sprint(i))
			}
			clients = clients[4:]
		}
		w.expectLogged(16)
	})
}

// slowUpdate delays the first update of tickets on its way.
type slowUpdate struct {
	calltest.Port
	delayed *atomic.Bool
}

func (s slowUpdate) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if k == transport.KindWaitUpdate && !s.delayed.Swap(true) {
		<-time.After(100 * time.Millisecond)
	}
	return s.Port.Ask(ctx, node, k, req)
}

func TestSlowUpdateKeepsTheOrderOfANodesClients(t *testing.T) {
	simulate(t, func(w *world) {
		w.waiters["b"].net = slowUpdate{w.net.Port("b"), new(atomic.Bool)}
		var clients []client
		for range 4 {
			clients = append(clients, w.block("b", "BLPOP other q 0"))
		}
		<-time.After(time.Second)
		w.do("RPUSH q 0 1 2 3")
		for i, c := range clients {
			w.expect(c, prompt, fmt.Sprint(i))
		}
	})
}

// noOwners keeps tickets at their node.
type noOwners struct{ Routes }

func (noOwners) Config() shard.Config { return shard.Config{} }

func TestWideCommandsLeaveRoomForOthers(t *testing.T) {
	ws := &Waiters{routes: noOwners{}, maxKeys: maxKeys, tickets: map[uint64]*ticket{}, waiting: map[kv.Key]int{}}
	add := func(keys int) bool { return ws.add(make([]condition.Condition, keys), ws.arrive(keys), 1) != nil }
	if !add(kv.MaxTxKeys) || add(maxKeys-kv.MaxTxKeys) || !add(maxWideKeys-kv.MaxTxKeys) || !add(kv.MaxKeys) {
		t.Errorf("the node has %d tickets", len(ws.tickets))
	}
}

func TestNewClientDoesNotOvertake(t *testing.T) {
	for _, c := range []struct{ wait, add string }{
		{"BLPOP q 0", "RPUSH q %d"}, {"BLMOVE q r LEFT LEFT 0", "RPUSH q %d"}, {"BLMPOP 0 2 p q LEFT", "RPUSH q %d"},
		{"BZPOPMIN q 0", "ZADD q %d m%[1]d"}, {"XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >", "XADD s * f %d"},
	} {
		for elements := 1; elements <= 4; elements++ {
			simulate(t, func(w *world) {
				w.do("XGROUP CREATE s g $ MKSTREAM")
				clients := []client{w.block("b", c.wait), w.block("c", c.wait)}
				for i := range elements {
					w.do(fmt.Sprintf(c.add, i))
				}
				clients = append(clients, w.block("a", c.wait))
				for i, c := range clients[:min(elements, 3)] {
					w.expect(c, prompt, fmt.Sprint(i))
				}
				if <-time.After(time.Second); elements < 3 && len(clients[2].reply) > 0 {
					t.Errorf("%s: the new client has a reply", c.wait)
				}
			})
		}
	}
}

func TestShortTimeoutAndWrongTypeBesideAWaiter(t *testing.T) {
	simulate(t, func(w *world) {
		first := w.block("b", "BLPOP q 0")
		w.do("SET q text")
		w.expect(w.block("c", "BLPOP q 0"), prompt, kv.TextWrongType)
		w.do("DEL q")
		w.do("RPUSH q x")
		w.expect(w.block("c", "BLPOP q 0.001"), prompt, "")
		w.expect(first, prompt, "x")
	})
}

func TestBacklogIsPoppedInParallelOnceTheWaitersAreServed(t *testing.T) {
	simulate(t, func(w *world) {
		r := Request{Command: w.parse("BLPOP q 0"), Yield: true, Exec: w.attempt, Blocked: func() {}}
		for i := range burst - 1 { // so few are woken one at a time
			go func() {
				for w.waiters[nodes[i%3]].Do(w.t.Context(), r).Kind == kv.Array {
				}
			}()
		}
		<-time.After(prompt)
		w.do("RPUSH q" + strings.Repeat(" x", 2000))
		if <-time.After(time.Second); w.do("LLEN q").Int > 0 {
			t.Errorf("%d elements are left", w.do("LLEN q").Int)
		}
	})
}

func TestBurstWakesOneClientForEachElement(t *testing.T) {
	simulate(t, func(w *world) {
		for i := range 600 {
			w.block(nodes[i%3], "BLMOVE q done LEFT LEFT 0")
		}
		w.do("RPUSH q" + strings.Repeat(" x", 500))
		if <-time.After(500 * time.Millisecond); w.do("LLEN done").Int != 500 {
			t.Error("the clients were served one by one")
		}
		w.expectLogged(500)
	})
}

func TestStreamReaders(t *testing.T) {
	simulate(t, func(w *world) {
		const grouped = "XREADGROUP GROUP g c BLOCK 0 STREAMS s >"
		w.do("XADD s * f old")
		w.do("XGROUP CREATE s g $")
		served := []client{w.block("a", grouped), w.block("b", "XREAD BLOCK 0 STREAMS none s $ $"), w.block("c", "XREAD BLOCK 0 STREAMS s $")}
		last := w.block("b", grouped)
		w.expectLogged(1)
		w.do("XADD s * f new")
		for _, c := range served {
			w.expect(c, prompt, "new")
		}
		w.expectLogged(2)
		w.do("PEXPIRE s 100")
		w.expect(last, 2*sweepEvery, "NOGROUP No such key 's' or consumer group 'g' in XREADGROUP with GROUP option")
	})
}

func TestTimeoutNeverHidesAPop(t *testing.T) {
	for failure, want := range map[string]string{"": "x", "TIMEOUT in doubt": "TIMEOUT in doubt", "TRYAGAIN refused": ""} {
		simulate(t, func(w *world) {
			c := w.block("b", "BLPOP q 1")
			w.change(func() { w.commit, w.failure = 5*time.Second, failure })
			w.do("RPUSH q x")
			w.expect(c, 6*time.Second, want)
		})
	}
}

func TestOutageIsNoErrorWithinTheTimeout(t *testing.T) {
	simulate(t, func(w *world) {
		before := w.block("b", "BLPOP q 0")
		w.change(func() { w.failure = "CLUSTERDOWN no leader" })
		during := w.block("c", "BLPOP q 0")
		w.do("RPUSH q x x")
		w.expect(w.block("a", "BLPOP q 8"), time.Minute, "CLUSTERDOWN no leader")
		w.change(func() { w.failure = "" })
		w.expect(before, time.Second, "x")
		w.expect(during, time.Second, "x")
	})
}

func TestTurnPassesOverLostClients(t *testing.T) {
	simulate(t, func(w *world) {
		for range 50 {
			w.block("c", "BZPOPMIN z 0")
		}
		gone, last := w.block("b", "BZPOPMIN z 0"), w.block("b", "BZPOPMIN z 0")
		w.net.Isolate("c", calltest.Hang)
		gone.disconnect()
		w.do("ZADD z 7 m")
		w.expect(last, callTimeout+prompt, "7")
		w.expectLogged(1)
	})
}

func TestNobodyWaitsBesideAnElementAfterFaults(t *testing.T) {
	for seed := range testsize.Pick[uint64](8, 50) {
		simulate(t, func(w *world) {
			faults, random := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
			w.net.Inject(func(_, _ string) calltest.Fault {
				return calltest.Fault(faults.IntN(2) * faults.IntN(int(calltest.Faults)))
			})
			var clients []client
			for i := range 60 {
				if i < 30 {
					clients = append(clients, w.block(nodes[random.IntN(3)], "BRPOP p q 0"))
				} else {
					w.do(fmt.Sprintf("LPUSH %c x", 'p'+random.IntN(2)))
				}
				if <-time.After(time.Duration(random.IntN(500)) * time.Millisecond); random.IntN(4) == 0 {
					w.change(func() { w.leader, w.server, w.owner = nodes[random.IntN(3)], w.owner, shard.GID(1+random.IntN(3)) })
				}
			}
			w.net.Inject(nil)
			for _, c := range clients {
				w.expect(c, leaseTime, "x")
			}
			w.expectNoState()
		})
	}
}

func (w *world) expectNoState() {
	<-time.After(time.Minute)
	for _, node := range nodes {
		r, ws := w.registries[node], w.waiters[node]
		r.mu.Lock()
		ws.mu.Lock()
		if len(r.sessions)+len(r.queues)+len(ws.tickets)+len(ws.waiting)+len(ws.links) > 0 {
			w.t.Errorf("%s keeps %v %v %v %v", node, r.sessions, r.queues, ws.tickets, ws.links)
		}
		ws.mu.Unlock()
		r.mu.Unlock()
	}
}
