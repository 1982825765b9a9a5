package budget

import (
	"cmp"
	"slices"
)

// waiter is a lease's wait for more bytes.
type waiter struct {
	lease    *Lease
	bytes    int64
	small    bool // the lease will still be small with them
	done     chan struct{}
	granted  bool
	observer Observer // of the lease, or nil
}

// waiters are those of a pool. The small ones are kept apart, since a search for them among
// thousands of large ones would take much of an overloaded node's time.
type waiters struct {
	small, large []*waiter // each has the oldest lease first
}

func byTicket(w *waiter, ticket uint64) int { return cmp.Compare(w.lease.ticket, ticket) }

func (ws *waiters) len() int { return len(ws.small) + len(ws.large) }

// oldest returns the waiter with the oldest lease, or nil.
func (ws *waiters) oldest() *waiter {
	if len(ws.small) > 0 && (len(ws.large) == 0 || ws.small[0].lease.ticket < ws.large[0].lease.ticket) {
		return ws.small[0]
	}
	if len(ws.large) > 0 {
		return ws.large[0]
	}
	return nil
}

func (ws *waiters) queueOf(w *waiter) *[]*waiter {
	if w.small {
		return &ws.small
	}
	return &ws.large
}

func (ws *waiters) add(w *waiter) {
	queue := ws.queueOf(w)
	at, _ := slices.BinarySearchFunc(*queue, w.lease.ticket+1, byTicket)
	*queue = slices.Insert(*queue, at, w)
}

// remove does nothing if w has left already.
func (ws *waiters) remove(w *waiter) {
	queue := ws.queueOf(w)
	at := slices.Index(*queue, w)
	if at < 0 {
		return
	}
	// Most leave from the front, so the few before it move, and not the thousands behind it.
	copy((*queue)[1:], (*queue)[:at])
	(*queue)[0] = nil
	*queue = (*queue)[1:]
}

// of returns a waiter of a lease, or nil.
func (ws *waiters) of(l *Lease) *waiter {
	for _, queue := range [...][]*waiter{ws.small, ws.large} {
		if at, found := slices.BinarySearchFunc(queue, l.ticket, byTicket); found {
			return queue[at]
		}
	}
	return nil
}
