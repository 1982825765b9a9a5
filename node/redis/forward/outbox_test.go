package forward

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
	"shardkv/node/router/coordinator"
)

// echoingLeader answers each request with itself. A message with requests waits for release.
type echoingLeader struct {
	peercall.Network
	silent  bool
	release chan struct{}
	sizes   chan int
}

func (l *echoingLeader) Ask(ctx context.Context, _ string, _ transport.Kind, body []byte) ([]byte, error) {
	if l.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if n := wire.NewReader(body).Int(maxPerMessage); n > 0 {
		l.sizes <- n
		<-l.release
	}
	return body, nil
}

func TestChainsForOneKeyShareMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := &echoingLeader{release: make(chan struct{}), sizes: make(chan int, 100)}
		o := NewOutbox(leader, time.Second)
		leaving, leave := context.WithCancel(t.Context())
		for i := range maxFlights + maxPerMessage + 5 {
			go func() {
				if answer, err := o.exchange(t.Context(), route{node: "b"}, []byte{byte(i)}); err != nil || answer[0] != byte(i) {
					t.Errorf("request %d got %v: %v", i, answer, err)
				}
			}()
			synctest.Wait()
		}
		go func() {
			if _, err := o.exchange(leaving, route{node: "b"}, []byte("late")); err != coordinator.ErrNotForwarded {
				t.Errorf("a request that was given up before it left: %v", err)
			}
		}()
		synctest.Wait()
		leave()
		synctest.Wait()
		close(leader.release)
		synctest.Wait()
		if got := fmt.Sprint(<-leader.sizes, <-leader.sizes, <-leader.sizes, <-leader.sizes); got != "1 1 24 6" || len(o.routes) > 0 {
			t.Errorf("the messages had %s requests, and %d routes are left", got, len(o.routes))
		}
	})
}

// If this fails, a script at a node that is cut off gets -TIMEOUT rather than a refusal.
func TestNothingIsForwardedToASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := NewOutbox(&echoingLeader{silent: true}, time.Second)
		if _, err := o.exchange(t.Context(), route{node: "b"}, []byte("script")); err != coordinator.ErrNotForwarded {
			t.Error(err)
		}
	})
}
