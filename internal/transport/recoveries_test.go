package transport

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/memnet"
)

// learner is a node whose recoveries are a number that grows.
type learner struct {
	*Transport
	mu    sync.Mutex
	knows string
}

func (l *learner) known() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.knows
}

func (l *learner) merge(theirs string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if theirs > l.knows {
		l.Disconnect()
		l.knows = theirs
	}
	return nil
}

// No request or answer reaches a node before the recoveries that its sender knew of.
func TestRecoveriesPrecedeMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random, mem, nodes := rand.New(rand.NewPCG(1, 0)), memnet.New(), make([]learner, 4)
		receive := func(l *learner, message []byte) {
			if known := l.known(); string(message) > known {
				t.Errorf("a node that knows %q heard from one that knows %q", known, message)
			}
		}
		for i := range nodes {
			l, name := &nodes[i], fmt.Sprint(i)
			tr, err := Open(t.Context(), Config{
				Listen: name, Net: mem.Host(name), Learn: l.merge, Resolve: func(node string) (string, error) { return node, nil },
				Identity: func() Identity { id := identity(name); id.Recoveries = l.known(); return id },
			})
			if err != nil {
				t.Fatal(err)
			}
			defer tr.Close()
			l.Transport = tr
			tr.Handle(kindEcho, func(_ context.Context, _ string, req []byte) ([]byte, error) {
				receive(l, req)
				return []byte(l.known()), nil
			})
		}
		for round := range 300 {
			var wg sync.WaitGroup
			for i := range nodes {
				l, to := &nodes[i], fmt.Sprint((i+1+random.IntN(3))%4)
				wg.Go(func() {
					answer, err := l.Ask(within(t, time.Second), to, kindEcho, []byte(l.known()))
					if receive(l, answer); err != nil && round > 290 {
						t.Errorf("long after the last recovery: %v", err)
					}
				})
			}
			if round%3 == 0 && round < 270 {
				_ = nodes[random.IntN(4)].merge(fmt.Sprintf("%03d", round))
			}
			wg.Wait()
			<-time.After(redialPause)
		}
	})
}
