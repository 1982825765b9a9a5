package delivery

import (
	"slices"
	"sync"
	"time"
)

// The limits of a queue.
const (
	RemoteFlights = 8    // messages on their way to a replica on another node
	LocalFlights  = 1024 // and to one on this node, which coalesces by itself
	// windowBytes bounds the messages on their way, apart from the last. What is beyond waits
	// in the queue, where it can still be refused for certain.
	windowBytes = 8 << 20
)

// SendQueue is a queue with a few senders: while their messages are on the way the next one fills.
// A sender is a goroutine that holds a flight. The zero value is empty.
type SendQueue[T any] struct {
	mu      sync.Mutex
	list    []T
	flights int
	claimed bool // one of the senders has yet to take what is in the list
	rest    bool // a message had no room for what is in the list

	messages, bytes int           // on their way
	took            time.Duration // the last message that was answered
}

// Put appends an item.
func (q *SendQueue[T]) Put(item T) {
	q.mu.Lock()
	q.list = append(q.list, item)
	q.mu.Unlock()
}

// Claim makes the caller a sender, if there is work for one more: beside others
// only if what waits is enough (nil = always), or had no room in a message.
func (q *SendQueue[T]) Claim(limit int, enough func([]T) bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.list) == 0 || q.claimed || q.flights >= limit || q.bytes >= windowBytes ||
		q.flights > 0 && !q.rest && enough != nil && !enough(q.list) {
		return false
	}
	q.flights++
	q.claimed = true
	return true
}

// Bypass makes the caller the sender of an item that is not in the queue, unless that would overtake
// others or pass the limits. Leave must follow.
func (q *SendQueue[T]) Bypass(limit int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.list) > 0 || q.flights >= limit || q.bytes >= windowBytes {
		return false
	}
	q.flights++
	return true
}

// Take moves up to n items to the end of to. If it moves none the caller is no sender any more:
// whoever puts the next item, or opens the window, finds one flight less.
func (q *SendQueue[T]) Take(to []T, n int) []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= windowBytes {
		n = 0
	}
	q.claimed, q.rest = false, len(q.list) > n
	n = min(n, len(q.list))
	if n == 0 {
		q.flights--
		return to
	}
	to = append(to, q.list[:n]...)
	q.list = slices.Delete(q.list, 0, n)
	return to
}

// PutBack returns items that a message had no room for, to the front.
func (q *SendQueue[T]) PutBack(items []T) {
	if len(items) == 0 {
		return
	}
	q.mu.Lock()
	q.list = slices.Insert(q.list, 0, items...)
	q.rest = true
	q.mu.Unlock()
}

// Leave ends the caller's time as a sender.
func (q *SendQueue[T]) Leave() {
	q.mu.Lock()
	q.flights--
	q.mu.Unlock()
}

// Flight is a message on its way.
type Flight struct {
	bytes int
	start time.Time
}

// Depart notes that a message of so many bytes leaves. Arrive must follow.
func (q *SendQueue[T]) Depart(bytes int) Flight {
	q.mu.Lock()
	q.messages, q.bytes = q.messages+1, q.bytes+bytes
	q.mu.Unlock()
	return Flight{bytes, time.Now()}
}

// Arrive notes that a message is over.
func (q *SendQueue[T]) Arrive(f Flight, answered bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.messages, q.bytes = q.messages-1, q.bytes-f.bytes
	if answered {
		q.took = time.Since(f.start)
	}
}

// Cutoff returns the earliest deadline that is worth a message now. Under overload every item
// reaches the front just before its deadline, so in strict order the leader would work all the
// time and finish nothing. An idle queue sends everything, and so does any queue in the first
// half of the client's timeout.
func (q *SendQueue[T]) Cutoff(timeout time.Duration) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.messages == 0 {
		return time.Time{}
	}
	return time.Now().Add(min(2*q.took, timeout/2))
}
