package pubsub

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/calltest"
	"shardkv/node/local/budget"
)

func start(t *testing.T, net *calltest.Network, node string, peers ...string) *Broker {
	return startOn(t, port{Port: net.Port(node)}, peers...)
}

func startOn(t *testing.T, net port, peers ...string) *Broker {
	b := New(net, func() []string { return peers }, nil)
	t.Cleanup(b.Close)
	return b
}

func subscriber(t *testing.T, b *Broker) *Subscriber {
	c := new(conn)
	t.Cleanup(func() {
		if c.cuts.Load() > 0 {
			t.Error("cut off")
		}
	})
	return b.NewSubscriber(c)
}

func listen(t *testing.T, b *Broker) *Subscriber {
	s := subscriber(t, b)
	s.Subscribe(Channel, "news")
	return s
}

func numbered(i int) Message {
	return Message{Channel: []byte("news"), Payload: []byte(strconv.Itoa(i))}
}

func received(s *Subscriber) (all []int) {
	s.Drain(func(d Delivery) {
		n, _ := strconv.Atoi(string(d.Payload))
		all = append(all, n)
	})
	return all
}

func TestOrderedAndAtMostOnceUnderFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, random := new(calltest.Network), rand.New(rand.NewPCG(1, 2))
		a, b := start(t, net, "a", "b"), start(t, net, "b", "a")
		s := listen(t, b)
		var got []int
		net.Inject(func(_, _ string) calltest.Fault { return calltest.Fault(random.IntN(int(calltest.Faults))) })
		for i := range 5000 {
			a.Publish(numbered(i))
			<-time.After(70 * time.Millisecond)
			if got = append(got, received(s)...); s.conn.(*conn).interrupts.Load() > 0 {
				got = append(got, received(s)...)
				s.UnsubscribeAll()
				s = listen(t, b)
			}
		}
		if n := len(got); n < 500 || !slices.IsSorted(got) || len(slices.Compact(got)) != n {
			t.Errorf("received %v", got)
		}
	})
}

func TestStalledPeerDelaysPublishersOnce(t *testing.T) {
	for _, fault := range []calltest.Fault{calltest.Hang, calltest.Refuse} {
		synctest.Test(t, func(t *testing.T) {
			net := new(calltest.Network)
			a := start(t, net, "a", "b", "c")
			listen(t, start(t, net, "b", "a"))
			listen(t, start(t, net, "c", "a"))
			net.Isolate("c", fault)
			var took time.Duration
			for i := range 100 {
				began := time.Now()
				if n := a.Publish(numbered(i))[0]; n != 1 {
					t.Fatalf("%d receivers", n)
				}
				took += time.Since(began)
				<-time.After(time.Second)
			}
			if took >= 2*countTimeout || a.Dropped() == 0 {
				t.Errorf("waited %v, dropped %d", took, a.Dropped())
			}
			net.Inject(nil)
			<-time.After(2 * sendTimeout)
			if got := a.Publish(numbered(0), Message{}); !slices.Equal(got, []int{2, 0}) {
				t.Errorf("receivers after the stall: %v", got)
			}
			<-time.After(renewFor + term)
			calls := net.Calls.Load()
			if <-time.After(time.Hour); net.Calls.Load() != calls {
				t.Error("an idle cluster makes calls")
			}
		})
	}
}

func TestQueueOfLaggingPeerIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(calltest.Network)
		a, _ := start(t, net, "a", "b"), start(t, net, "b")
		net.Isolate("b", calltest.Hang)
		for range 10 {
			a.Publish(Message{Payload: make([]byte, maxLag/8-messageOverhead)})
		}
		if a.Dropped() != 2 {
			t.Errorf("dropped %d", a.Dropped())
		}
	})
}

func TestBacklogsOfAllPeersShareTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, pool, peers := new(calltest.Network), budget.NewPool("client_output", 16<<20), []string{"b", "c", "d"}
		a := New(port{Port: net.Port("a")}, func() []string { return peers }, pool)
		defer a.Close()
		for _, peer := range peers {
			start(t, net, peer)
		}
		net.Inject(func(_, _ string) calltest.Fault { return calltest.Hang })
		a.Publish(slices.Repeat([]Message{{Payload: make([]byte, 1<<20)}}, 20)...)
		if s := pool.Stats(); s.Used == 0 || s.Used > s.Limit || a.Dropped() < 40 {
			t.Errorf("%+v, dropped %d", s, a.Dropped())
		}
		net.Inject(nil)
		if <-time.After(2 * giveUpAfter); pool.Stats().Used != 0 {
			t.Errorf("afterwards: %+v", pool.Stats())
		}
	})
}

func TestFirstSubscriberWaitsUntilItsNodeIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, gossiped := new(calltest.Network), time.Now().Add(announceTimeout/2)
		a := New(port{Port: net.Port("a")}, func() []string {
			if time.Now().Before(gossiped) {
				return nil
			}
			return []string{"b"}
		}, nil)
		defer a.Close()
		s := listen(t, startOn(t, port{Port: net.Port("b")}, "a"))
		if a.Publish(numbered(7)); !slices.Equal(received(s), []int{7}) {
			t.Error("the message was lost")
		}
	})
}
