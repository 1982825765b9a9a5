package pubsub

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/calltest"
	"shardkv/node/local/budget"
)

func TestLargestMessageReachesAPeerInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(calltest.Network)
		a := startOn(t, port{Port: net.Port("a")}, "b")
		s := listen(t, startOn(t, port{Port: net.Port("b")}, "a"))
		const size = maxPayload
		payload := make([]byte, size+1)
		if a.CheckSize(payload[:size]) != nil || a.CheckSize(payload) == nil {
			t.Errorf("the limit is not %d", size)
		}
		counts := a.Publish(sized(batchBytes/2), sized(size), sized(1))
		var sizes []int
		s.Drain(func(d Delivery) { sizes = append(sizes, len(d.Payload)) })
		if !slices.Equal(counts, []int{1, 1, 1}) || !slices.Equal(sizes, []int{batchBytes / 2, size, 1}) {
			t.Errorf("counts %v, sizes %v", counts, sizes)
		}
	})
}

func TestPartsArriveWholeOrNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, pool := new(calltest.Network), budget.NewPool("client_output", 16<<20)
		a := startOn(t, port{Port: net.Port("a")}, "b")
		b := New(port{Port: net.Port("b")}, func() []string { return nil }, pool)
		defer b.Close()
		s := listen(t, b)
		var mu sync.Mutex
		source := rand.NewChaCha8([32]byte{})
		m := sized(largePayload + 1)
		source.Read(m.Payload)
		random := rand.New(source)
		net.Inject(func(_, _ string) (fault calltest.Fault) {
			mu.Lock()
			defer mu.Unlock()
			if random.IntN(4) == 0 {
				fault = calltest.Fault(random.IntN(int(calltest.Faults)))
			}
			return fault
		})
		total := 0
		for i := range 30 {
			s.UnsubscribeAll() // A lost message has closed it.
			s = listen(t, b)
			m.Payload[0] = byte(i)
			a.Publish(m)
			<-time.After(time.Minute)
			before := total
			s.Drain(func(d Delivery) {
				total++
				if !bytes.Equal(d.Payload, m.Payload) || total > before+1 {
					t.Errorf("message %d is damaged or repeated", i)
				}
			})
			if used := pool.Stats().Used; used != 0 {
				t.Fatalf("%d bytes are held after message %d", used, i)
			}
		}
		if total == 0 {
			t.Error("no message arrived")
		}
	})
}

func TestMessageMustFitThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, m := new(calltest.Network), sized(5<<20)
		a := startOn(t, port{Port: net.Port("a")}, "b")
		b := New(port{Port: net.Port("b")}, func() []string { return nil }, budget.NewPool("client_output", 8<<20))
		defer b.Close()
		s := listen(t, b)
		if err := b.CheckSize(m.Payload); err == nil || !strings.Contains(err.Error(), "memory.client_output") {
			t.Error(err)
		}
		other := subscriber(t, b)
		other.Subscribe(Channel, "other")
		a.Publish(m, numbered(7), Message{Channel: []byte("other"), Payload: []byte("8")})
		<-time.After(time.Minute)
		if got := append(received(s), received(other)...); !slices.Equal(got, []int{8}) || a.Dropped() != 1 || b.Disconnected() != 1 {
			t.Errorf("received %v, dropped %d", got, a.Dropped())
		}
	})
}
