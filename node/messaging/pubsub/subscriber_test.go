package pubsub

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type conn struct{ held, backlog, cuts, interrupts atomic.Int64 }

func (c *conn) Keep(n int64) error { c.Charge(n); return nil }
func (c *conn) Charge(n int64)     { c.held.Add(n) }
func (c *conn) Backlog() int64     { return c.backlog.Load() }
func (c *conn) CutOff()            { c.cuts.Add(1) }
func (c *conn) Interrupt()         { c.interrupts.Add(1) }

func sized(bytes int) Message { return Message{Channel: []byte("news"), Payload: make([]byte, bytes)} }

func drain(s *Subscriber) (messages int) {
	s.Drain(func(Delivery) { messages++ })
	return messages
}

func TestSlowSubscriberIsCutOffWithoutAGap(t *testing.T) {
	b, c := NewLocal(), new(conn)
	s := b.NewSubscriber(c)
	if err := s.Reserve(Pattern, []string{"n*", "n*"}); err != nil {
		t.Fatal(err)
	}
	s.Subscribe(Pattern, "n*")
	c.backlog.Store(hardLimit / 2)
	for range 20 {
		b.Publish(sized(1 << 20))
	}
	before := drain(s)
	b.Publish(numbered(1))
	s.UnsubscribeAll()
	after := drain(s)
	if before != 16 || after != 0 || c.cuts.Load() != 1 || c.held.Load() != 0 || b.Topics(Pattern) != 0 {
		t.Errorf("%d messages, then %d; cut off %d times; %d bytes held", before, after, c.cuts.Load(), c.held.Load())
	}
}

func TestSoftLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c := NewLocal(), new(conn)
		s := b.NewSubscriber(c)
		s.Subscribe(Channel, "news")
		b.Publish(sized(softLimit - 100))
		<-time.After(time.Hour)
		for range 3 { // Catching up starts the time again.
			drain(s)
			b.Publish(sized(softLimit))
			<-time.After(softTime - softPoll/2)
		}
		if c.cuts.Load() != 0 {
			t.Fatal("cut off within the limit")
		}
		<-time.After(2 * softPoll)
		if c.cuts.Load() != 1 {
			t.Errorf("cut off %d times beyond the limit", c.cuts.Load())
		}
	})
}

// If this fails, one large message to many subscribers fills the pool and has them evicted.
func TestLargeMessageIsChargedOnce(t *testing.T) {
	b, m := NewLocal(), sized(sharedBytes)
	var conns [5]conn
	var subscribers []*Subscriber
	for i := range conns {
		s := b.NewSubscriber(&conns[i])
		s.Subscribe(Channel, "news")
		s.Subscribe(Pattern, "n*")
		conns[i].held.Store(0)
		subscribers = append(subscribers, s)
	}
	b.Publish(m)
	for i, s := range subscribers {
		var held int64
		for j := range conns {
			held += conns[j].held.Load()
		}
		if held != m.size() || drain(s) != 2 || conns[i].held.Load() != 0 {
			t.Errorf("subscriber %d keeps %d of %d bytes", i, conns[i].held.Load(), held)
		}
	}
}
