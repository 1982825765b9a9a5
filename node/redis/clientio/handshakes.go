package clientio

import (
	"context"
	"crypto/tls"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	maxHandshakeWait = time.Minute
	hangUpPoll       = 500 * time.Millisecond
)

var errHungUp = errors.New("the client hung up while it waited for its handshake")

// handshakeQueue limits the handshakes that compute at once. The newest goes first:
// in an overload, the clients of the oldest would give up before they are done.
type handshakeQueue struct {
	mu      sync.Mutex
	free    int
	waiting []chan struct{} // at most one for each connection
}

// LimitHandshakes returns a configuration for ServerTLS whose handshakes use at most half of
// the cores. One that waits for its client does not count, so a silent client delays nobody.
func LimitHandshakes(config *tls.Config) *tls.Config {
	queue := &handshakeQueue{free: max(1, runtime.GOMAXPROCS(0)/2)}
	limited := config.Clone()
	limited.GetConfigForClient = queued(queue, config.GetConfigForClient) // before the key exchange
	limited.GetCertificate = queued(queue, config.GetCertificate)         // before the signature, which may follow a second hello
	return limited
}

// queued has a callback of crypto/tls, which may be nil, wait for the handshake's turn.
func queued[T any](q *handshakeQueue, callback func(*tls.ClientHelloInfo) (*T, error)) func(*tls.ClientHelloInfo) (*T, error) {
	return func(hello *tls.ClientHelloInfo) (*T, error) {
		err := hello.Conn.(*tlsSocket).beginTurn(hello.Context(), q)
		if err != nil || callback == nil {
			return nil, err
		}
		return callback(hello)
	}
}

// join returns a channel that is closed when the caller may compute. It must call leave in any case.
func (q *handshakeQueue) join() chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	turn := make(chan struct{})
	if q.free > 0 {
		q.free--
		close(turn)
	} else {
		q.waiting = append(q.waiting, turn)
	}
	return turn
}

func (q *handshakeQueue) leave(turn chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	last := len(q.waiting) - 1
	switch i := slices.Index(q.waiting, turn); {
	case i >= 0:
		q.waiting = slices.Delete(q.waiting, i, i+1)
	case last >= 0:
		close(q.waiting[last])
		q.waiting = q.waiting[:last]
	default:
		q.free++
	}
}

// beginTurn waits until the handshake may compute. That time is not held against the client.
// One that gives up is dropped early, or its retries would fill client.max_clients.
func (s *tlsSocket) beginTurn(ctx context.Context, q *handshakeQueue) error {
	if s.leaveQueue != nil {
		return nil
	}
	s.timeout.Reset(maxHandshakeWait)
	defer s.timeout.Reset(handshakeTimeout)
	turn := q.join()
	s.leaveQueue = func() { q.leave(turn) }
	for granted := false; !granted; {
		select {
		case <-turn:
			granted = true
		case <-time.After(hangUpPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
		if s.hungUp() {
			return errHungUp
		}
	}
	return nil
}

func (s *tlsSocket) endTurn() {
	if s.leaveQueue != nil {
		s.leaveQueue()
		s.leaveQueue = nil
	}
}
