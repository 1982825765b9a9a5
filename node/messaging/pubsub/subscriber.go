package pubsub

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
)

// The limits on what a subscriber leaves unread are the defaults of Redis.
const (
	hardLimit = 32 << 20 // bytes beside the largest message, so that one of any size can be read
	softLimit = 8 << 20  // bytes, for softTime
	softTime  = time.Minute
	softPoll  = time.Second
)

const (
	subscriptionOverhead = 256 // bytes of memory beside the name
	pushOverhead         = 30  // bytes of RESP around a message
)

// Conn is the connection of a Subscriber. No method may block.
type Conn interface {
	// Keep takes memory that Charge gives back, or refuses it.
	Keep(bytes int64) error
	// Charge accounts for memory that has grown by so many bytes, or shrunk.
	Charge(bytes int64)
	// Backlog returns the bytes that were written and wait for the client.
	Backlog() int64
	// CutOff disconnects a client that has left too much unread.
	CutOff()
	// Interrupt disconnects a client that may have missed a message.
	Interrupt()
}

// Delivery is a message for one subscription.
type Delivery struct {
	*Message
	Via     Kind
	Pattern string // if Via is Pattern
}

// pushSize is about what the client has to read.
func (d Delivery) pushSize() int64 {
	return int64(len(d.Pattern) + len(d.Channel) + len(d.Payload) + pushOverhead)
}

// Subscriber is a client's subscriptions and mailbox. One goroutine changes the
// subscriptions, one at a time calls Drain, and any may call Count and Names.
type Subscriber struct {
	broker *Broker
	conn   Conn
	counts [kinds]atomic.Int64
	ready  chan struct{} // capacity 1

	namesMu sync.Mutex // The goroutine that changes names reads them without it.
	names   [kinds]map[string]bool

	mu       sync.Mutex
	mailbox  []Delivery
	unread   atomic.Int64 // bytes, with those that Drain is writing
	largest  int64        // no unread message is larger
	overSoft time.Time    // since when softLimit is exceeded; zero if it is not
	cutOff   bool
}

// NewSubscriber returns a subscriber without subscriptions.
func (b *Broker) NewSubscriber(conn Conn) *Subscriber {
	b.announced.Do(b.announce)
	return &Subscriber{
		broker: b, conn: conn, ready: make(chan struct{}, 1), names: [kinds]map[string]bool{{}, {}, {}},
	}
}

// Reserve takes the memory for all of these subscriptions, or for none. Subscribe must follow for each.
func (s *Subscriber) Reserve(k Kind, names []string) error {
	var bytes int64
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if !s.names[k][name] {
			bytes += int64(len(name) + subscriptionOverhead)
		}
	}
	return s.conn.Keep(bytes)
}

// Subscribe adds a reserved subscription, unless it exists. Every message that is published after
// it returns will be sent here. It may wait a second for a node that does not answer.
func (s *Subscriber) Subscribe(k Kind, name string) {
	if !s.names[k][name] {
		s.namesMu.Lock()
		s.names[k][name] = true
		s.namesMu.Unlock()
		s.counts[k].Add(1)
		s.broker.subscribe(k, name, s)
	}
}

// Unsubscribe removes a subscription, if it exists. Its earlier messages stay in the mailbox.
func (s *Subscriber) Unsubscribe(k Kind, name string) {
	if s.names[k][name] {
		s.namesMu.Lock()
		delete(s.names[k], name)
		s.namesMu.Unlock()
		s.counts[k].Add(-1)
		s.conn.Charge(-int64(len(name) + subscriptionOverhead))
		s.broker.index.remove(k, name, s)
	}
}

// UnsubscribeAll removes every subscription.
func (s *Subscriber) UnsubscribeAll() {
	for k := range kinds {
		for name := range s.names[k] {
			s.Unsubscribe(k, name)
		}
	}
}

// Names lists the subscriptions of a kind, sorted.
func (s *Subscriber) Names(k Kind) []string {
	s.namesMu.Lock()
	defer s.namesMu.Unlock()
	return slices.Sorted(maps.Keys(s.names[k]))
}

// Count returns the number of subscriptions of a kind.
func (s *Subscriber) Count(k Kind) int { return int(s.counts[k].Load()) }

// Ready yields when the mailbox may hold messages.
func (s *Subscriber) Ready() <-chan struct{} { return s.ready }

// Drain empties the mailbox into write, in order.
func (s *Subscriber) Drain(write func(Delivery)) {
	s.mu.Lock()
	taken := s.mailbox
	s.mailbox = nil
	s.mu.Unlock()
	for i, d := range taken {
		taken[i] = Delivery{}
		write(d)
		s.unread.Add(-d.pushSize())
		d.release(s)
	}
}

func (s *Subscriber) put(d Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cutOff {
		return
	}
	before, size := s.unreadBytes(), d.pushSize()
	s.largest = max(min(s.largest, before), size)
	if before+size-s.largest > hardLimit {
		s.disconnect()
		return
	}
	if before+size > softLimit {
		s.noteOverSoft(before <= softLimit)
	}
	s.unread.Add(size)
	s.mailbox = append(s.mailbox, d)
	d.retain(s)
	wake.Poke(s.ready)
}

func (s *Subscriber) unreadBytes() int64 { return s.unread.Load() + s.conn.Backlog() }

// noteOverSoft has the soft limit watched. anew says that the client was below it just now.
func (s *Subscriber) noteOverSoft(anew bool) {
	watched := !s.overSoft.IsZero()
	if !watched {
		time.AfterFunc(softPoll, s.checkSoft)
	}
	if anew || !watched {
		s.overSoft = time.Now()
	}
}

func (s *Subscriber) checkSoft() {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.cutOff || s.unreadBytes() <= softLimit:
		s.overSoft = time.Time{}
	case time.Since(s.overSoft) > softTime:
		s.disconnect()
	default:
		time.AfterFunc(softPoll, s.checkSoft)
	}
}

func (s *Subscriber) closeAfterGap() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.cutOff {
		s.cutOff = true
		s.broker.disconnected.Add(1)
		s.conn.Interrupt()
	}
}

// disconnect also drops all later messages, so that the client sees no gap.
func (s *Subscriber) disconnect() {
	s.cutOff = true
	s.conn.CutOff()
}
