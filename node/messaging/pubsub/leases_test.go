package pubsub

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/calltest"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/node/messaging/interest"
)

const term = interest.Term * time.Millisecond

// port is a node's network at a cluster version. Calls to the node paused take 180 ms.
type port struct {
	calltest.Port
	paused  string
	version version.Cluster // zero stands for the latest
}

func (p port) Version() version.Cluster { return cmp.Or(p.version, version.Latest) }

func (p port) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	if len(req) > transport.MaxMessage {
		return nil, transport.ErrNotSent
	}
	if node == p.paused {
		wake.Sleep(ctx, 180*time.Millisecond)
	}
	answer, err := p.Port.Ask(ctx, node, k, req)
	if err != nil && err != transport.ErrNotSent && err != transport.ErrBroken {
		return nil, &transport.RemoteError{Text: err.Error()}
	}
	return answer, err
}

// leased runs f once a, which publishes, holds leases of b and c.
func leased(t *testing.T, paused string, f func(t *testing.T, net *calltest.Network, a, b, c *Broker)) {
	synctest.Test(t, func(t *testing.T) {
		net := new(calltest.Network)
		a := startOn(t, port{Port: net.Port("a"), paused: paused}, "b", "c")
		b, c := start(t, net, "b", "a", "c"), start(t, net, "c", "a", "b")
		a.Publish(numbered(0))
		<-time.After(2 * term)
		f(t, net, a, b, c)
	})
}

func took(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestPublishWaitsOnlyForNodesWithASubscriber(t *testing.T) {
	leased(t, "c", func(t *testing.T, _ *calltest.Network, a, b, c *Broker) {
		s := listen(t, b)
		subscriber(t, c).Subscribe(Channel, "other")
		subscriber(t, c).Subscribe(Pattern, "x*")
		<-time.After(2 * term)
		for i := range 500 {
			var got []int
			if d := took(func() { got = a.Publish(numbered(i), Message{Channel: []byte("nobody")}) }); d > time.Millisecond || !slices.Equal(got, []int{1, 0}) {
				t.Fatalf("message %d took %v for %v receivers", i, d, got)
			}
			<-time.After(10 * time.Millisecond)
		}
		if got := a.Publish(Message{Channel: []byte("xy")}, Message{Channel: []byte("other")}, numbered(0)); !slices.Equal(got, []int{1, 1, 1}) {
			t.Errorf("receivers %v", got)
		}
		if n := len(received(s)); n != 501 || a.Dropped() > 0 {
			t.Errorf("%d received, %d dropped", n, a.Dropped())
		}
	})
}

func TestNewSubscriptionGetsTheNextMessage(t *testing.T) {
	leased(t, "", func(t *testing.T, _ *calltest.Network, a, b, _ *Broker) {
		for k, name := range []string{Channel: "news", Pattern: "n*", ShardChannel: "news"} {
			s, m := subscriber(t, b), numbered(k)
			if Kind(k) == ShardChannel {
				m.Kind = ShardChannel
			}
			d := took(func() { s.Subscribe(Kind(k), name) })
			if n := a.Publish(m)[0]; n != 1 || !slices.Equal(received(s), []int{k}) || d != time.Millisecond {
				t.Errorf("kind %d: %d receivers, confirmed after %v", k, n, d)
			}
			s.UnsubscribeAll()
			<-time.After(2 * term)
		}
	})
}

// The publisher is cut off while it holds a lease, and is back right after the confirmation.
func TestUnreachablePublisherDelaysSubscribersOnce(t *testing.T) {
	for _, fault := range []calltest.Fault{calltest.Hang, calltest.Refuse} {
		leased(t, "", func(t *testing.T, net *calltest.Network, a, b, _ *Broker) {
			s := subscriber(t, b)
			net.Isolate("a", fault)
			d := took(func() {
				for i := range 10_000 {
					s.Subscribe(Channel, fmt.Sprint(i))
					s.Unsubscribe(Channel, fmt.Sprint(i))
				}
				s.Subscribe(Channel, "news")
			})
			net.Inject(nil)
			if n := a.Publish(numbered(7))[0]; n != 1 || !slices.Equal(received(s), []int{7}) || d > term+term/10 {
				t.Errorf("%d receivers, confirmed after %v", n, d)
			}
		})
	}
}

func TestShortLivedChannelsCostOneRevocation(t *testing.T) {
	leased(t, "", func(t *testing.T, _ *calltest.Network, a, b, _ *Broker) {
		s, waited := subscriber(t, b), time.Duration(0)
		for i := range 1000 {
			name := fmt.Sprint("reply-", i)
			waited += took(func() { s.Subscribe(Channel, name) })
			if n := a.Publish(Message{Channel: []byte(name)})[0]; n != 1 {
				t.Fatalf("%s: %d receivers", name, n)
			}
			s.Unsubscribe(Channel, name)
			<-time.After(10 * time.Millisecond)
		}
		if waited > time.Millisecond {
			t.Errorf("the subscriptions waited %v", waited)
		}
	})
}

func TestRestartedNodeOutwaitsItsLeases(t *testing.T) {
	leased(t, "", func(t *testing.T, net *calltest.Network, a, _, _ *Broker) {
		s := listen(t, start(t, net, "b", "a", "c"))
		if n := a.Publish(numbered(7))[0]; n != 1 || !slices.Equal(received(s), []int{7}) {
			t.Errorf("%d receivers", n)
		}
	})
}

func TestNodeWithManyChannelsGetsEverything(t *testing.T) {
	leased(t, "", func(t *testing.T, _ *calltest.Network, a, b, _ *Broker) {
		s := listen(t, b)
		for i := range interest.MaxChannels {
			s.Subscribe(Channel, fmt.Sprint(i))
		}
		<-time.After(3 * term)
		if n := a.Publish(numbered(7))[0]; n != 1 {
			t.Errorf("%d receivers", n)
		}
	})
}
