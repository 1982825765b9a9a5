package absence

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/calltest"
)

// world is nodes that hear each other unless one of them is paused or unplugged.
type world struct {
	monitors map[string]*Monitor

	mu                sync.Mutex
	paused, unplugged string // the nodes' letters
	resumed           chan struct{}
	replaced          []string
}

func newWorld(t *testing.T, nodes string) *world {
	w := &world{monitors: map[string]*Monitor{}}
	network := new(calltest.Network)
	network.Inject(func(from, to string) calltest.Fault {
		if w.away(from) || w.away(to) {
			return calltest.Hang
		}
		return calltest.None
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	for node := range strings.SplitSeq(nodes, "") {
		others := strings.Split(strings.Replace(nodes, node, "", 1), "")
		m := New(Config{
			Net: network.Port(node),
			Heard: func() bool {
				w.run(node)
				return !w.away(node) && slices.ContainsFunc(others, func(other string) bool { return !w.away(other) })
			},
			Others: func() []string { return others },
			Ping:   func(context.Context, string) error { return nil }, // Heard needs no traffic here.
			Alone:  func() bool { return len(others) == 0 },
			Replaced: func(time.Time) {
				if w.monitors[node].Present() {
					t.Errorf("%s sends commands before it has closed its connections", node)
				}
				w.mu.Lock()
				defer w.mu.Unlock()
				w.replaced = append(w.replaced, node)
			},
		})
		w.monitors[node] = m
	}
	for _, m := range w.monitors {
		running.Go(func() { m.Run(ctx) })
	}
	<-time.After(10*time.Second + time.Millisecond)
	return w
}

func (w *world) away(node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Contains(w.paused+w.unplugged, node)
}

// run blocks while a node is paused.
func (w *world) run(node string) {
	w.mu.Lock()
	paused := strings.Contains(w.paused, node)
	resumed := w.resumed
	w.mu.Unlock()
	if paused {
		<-resumed
	}
}

// takeAway begins a fault, and returns the function that ends it.
func (w *world) takeAway(paused, unplugged string) (giveBack func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = paused
	w.unplugged = unplugged
	w.resumed = make(chan struct{})
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.paused = ""
		w.unplugged = ""
		close(w.resumed)
	}
}

func TestWhoIsReplaced(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes, paused, unplugged string
		lasts                    time.Duration
		replaced                 string
	}{
		"a paused node":     {nodes: "abc", paused: "a", lasts: 2100 * time.Millisecond, replaced: "a"},
		"an unplugged node": {nodes: "abc", unplugged: "a", lasts: 1800 * time.Millisecond, replaced: "a"},
		"a long absence":    {nodes: "abc", unplugged: "a", lasts: time.Hour, replaced: "a"},
		"two of five":       {nodes: "abcde", paused: "a", unplugged: "b", lasts: time.Minute, replaced: "ab"},
		"a short pause":     {nodes: "abc", paused: "a", lasts: 1700 * time.Millisecond},
		"a short loss":      {nodes: "abc", unplugged: "a", lasts: 1200 * time.Millisecond},
		"a lone node":       {nodes: "a", paused: "a", lasts: time.Minute},
		"the whole cluster": {nodes: "abc", paused: "abc", lasts: time.Minute},
		"two of three":      {nodes: "abc", paused: "ab", lasts: 8 * time.Second},
		"the whole network": {nodes: "abc", unplugged: "abc", lasts: 8 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, tc.nodes)
				a := w.monitors["a"]
				before := time.Now()
				giveBack := w.takeAway(tc.paused, tc.unplugged)
				<-time.After(tc.lasts)
				if a.Present() != (tc.lasts < 1750*time.Millisecond) {
					t.Errorf("present at the end of the fault: %v", a.Present())
				}
				giveBack()
				if tc.unplugged != "" { // Only a pause makes commands that need no group wait.
					<-time.After(2 * time.Second)
				}
				if outdated := a.Outdated(t.Context(), before); outdated != (tc.replaced != "") {
					t.Errorf("an old connection is outdated: %v", outdated)
				}
				after := time.Now()
				<-time.After(10 * time.Second)
				w.mu.Lock()
				defer w.mu.Unlock()
				if got := strings.Join(slices.Sorted(slices.Values(w.replaced)), ""); got != tc.replaced {
					t.Errorf("replaced: %q, want %q", got, tc.replaced)
				}
				for node, m := range w.monitors {
					if !m.Present() || m.Outdated(t.Context(), after) {
						t.Errorf("%s does not serve new connections", node)
					}
				}
			})
		})
	}
}

// If this fails, an idle gateway closes its connections when the one node that it polls stalls.
func TestIdleGatewayPingsOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var heard atomic.Bool
		heard.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var m *Monitor
		m = New(Config{
			Net: new(calltest.Network).Port("gateway"),
			Heard: func() bool {
				if !m.Present() {
					t.Error("the gateway counts as absent")
					cancel()
				}
				return heard.Swap(false)
			},
			Others: func() []string { return []string{"storage"} },
			Ping: func(context.Context, string) error {
				heard.Store(true)
				return nil
			},
			Alone:    func() bool { return false },
			Replaced: func(time.Time) { t.Error("the gateway closes its connections") },
		})
		m.Run(ctx)
	})
}

// If this fails, the only storage node tells its gateway that it has gone on, although it has heard nobody.
func TestLoneVoterCountsOnlyContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Config{Net: new(calltest.Network).Port("a"), Heard: func() bool { return false }, Alone: func() bool { return true }})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m.Run(ctx)
		if contact := m.inContactWithin(10 * time.Second); contact > 0 {
			t.Errorf("it was in contact for %v", contact)
		}
	})
}

// If this fails, a node whose goroutines wait for a processor closes its clients' connections.
func TestBusyNodeIsNotAbsent(t *testing.T) {
	const runQueue = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var heard, late, unplugged atomic.Bool
		heard.Store(true)
		m := New(Config{
			Net: new(calltest.Network).Port("a"),
			Heard: func() bool {
				if late.Swap(false) {
					<-time.After(runQueue)
				}
				return heard.Swap(false)
			},
			Others: func() []string { return nil },
			Alone:  func() bool { return false },
		})
		m.yield = func() {
			<-time.After(runQueue)
			heard.Store(!unplugged.Load()) // by a reader that was ahead in the queue
		}
		var running sync.WaitGroup
		running.Go(func() { m.Run(ctx) })
		for i := range 300 {
			<-time.After(100 * time.Millisecond)
			if !m.Present() {
				t.Errorf("the node counts as absent after %d requests", i)
				break
			}
			if i == 150 {
				late.Store(true)
			}
		}
		unplugged.Store(true)
		running.Go(func() {
			for ctx.Err() == nil && m.Present() {
				<-time.After(100 * time.Millisecond)
			}
			if ctx.Err() != nil {
				t.Error("a busy node never notices that it is unplugged")
			}
		})
		running.Wait()
	})
}
