package pubsub

import "sync"

// sharedBytes is the payload from which a message is counted once, however many get it.
// A smaller one is charged to each subscriber, whose connection soon has its own copy.
const sharedBytes = 64 << 10

// holders are the subscribers that have yet to write a shared message. One of them is charged
// for it and passes that on when it is done, so the charge ends up with the slowest.
type holders struct {
	mu      sync.Mutex
	count   map[*Subscriber]int // of deliveries
	charged *Subscriber
}

// Shared says that connections should write the payload without keeping a copy.
func (m *Message) Shared() bool { return m.holders != nil }

// retain accounts for a message that enters a mailbox.
func (m *Message) retain(s *Subscriber) {
	h := m.holders
	if h == nil {
		s.conn.Charge(m.size())
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count[s]++
	if h.charged == nil {
		h.charged = s
		s.conn.Charge(m.size())
	}
}

// release undoes retain.
func (m *Message) release(s *Subscriber) {
	h := m.holders
	if h == nil {
		s.conn.Charge(-m.size())
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count[s]--
	if h.count[s] > 0 {
		return
	}
	delete(h.count, s)
	if h.charged != s {
		return
	}
	s.conn.Charge(-m.size())
	h.charged = nil
	for next := range h.count {
		h.charged = next
		next.conn.Charge(m.size())
		break
	}
}
