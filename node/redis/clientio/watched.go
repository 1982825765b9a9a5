package clientio

import (
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// After a close, its connection's place is expected to be free within one of these times.
const (
	// watchedGrace holds while the watch goes on. That of a client which has closed only
	// its sending half goes on for longer, and frees nothing.
	watchedGrace = time.Second
	// endingGrace lets a connection end whose command was about to finish.
	endingGrace = 50 * time.Millisecond
)

// watchedSockets are the connections whose commands are slow enough to be watched for a hang-up.
// Each has a goroutine that sees its close, but that may run later than the command which the
// client has sent next on another connection. The zero value is empty.
//
// Under overload, thousands are watched and may close together. Their goroutines must not wait for
// each other then, or the node would go on working for clients that have left.
type watchedSockets struct {
	any     atomic.Bool
	polling sync.Mutex // is held until the closes of a poll are reported, so that the next poll misses none

	mu        sync.Mutex
	lastID    int32
	lastClose time.Time // each connection counts once
	closing   int       // the sockets whose close has been reported
	byID      map[int32]*watchedSocket
	poller    closePoller // is open while there are any
}

type watchedSocket struct {
	id     int32
	raw    syscall.RawConn // nil for a connection without a descriptor
	poller closePoller
	ended  bool  // an earlier watch has seen the end of its input
	unsent bool  // earlier replies are still to be sent
	before input // of a TLS connection, when the watch began

	mu       sync.Mutex // is held while the Observer is called
	observer Observer   // nil once it has been told, or the watch is over
}

// input is how much a socket has received, and when the last of that arrived.
type input struct {
	bytes uint64
	at    time.Time
}

func (w *watchedSockets) add(s *watchedSocket) {
	w.mu.Lock()
	if len(w.byID) == 0 {
		w.byID = map[int32]*watchedSocket{}
		w.poller = openClosePoller()
		w.any.Store(true)
	}
	w.lastID++
	s.id = w.lastID
	s.poller = w.poller
	w.byID[s.id] = s
	w.mu.Unlock()
	if s.raw != nil {
		s.poller.add(s.raw, s.id)
	}
}

func (w *watchedSockets) remove(s *watchedSocket) {
	s.mu.Lock()
	reported := s.observer == nil
	s.observer = nil
	s.mu.Unlock()
	if s.raw != nil {
		s.poller.remove(s.raw)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if reported {
		w.closing--
	}
	delete(w.byID, s.id)
	if len(w.byID) == 0 {
		w.any.Store(false)
		w.poller.close()
	}
}

// report tells the Observer of a socket that its input has ended, unless it knows.
func (w *watchedSockets) report(s *watchedSocket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.observer == nil {
		return
	}
	w.mu.Lock()
	if !s.ended {
		w.lastClose = time.Now()
	}
	w.closing++
	w.mu.Unlock()
	s.observer.InputEnded(!s.unsent && hasGivenUp(s.raw, s.before))
	s.observer = nil
}

// reportCloses does so for all closes that have arrived. It takes one system call if there are none.
func (w *watchedSockets) reportCloses() {
	if !w.any.Load() {
		return
	}
	w.polling.Lock()
	defer w.polling.Unlock()
	for _, s := range w.poll() {
		w.report(s)
	}
}

func (w *watchedSockets) poll() (closed []*watchedSocket) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.byID) == 0 {
		return nil
	}
	for id := range w.poller.closed {
		if s := w.byID[id]; s != nil {
			closed = append(closed, s)
		}
	}
	return closed
}

// Closing says whether a client has closed its connection during a slow command, and the connection
// may be about to end.
func (p *Pool) Closing() bool {
	w := &p.watched
	w.reportCloses()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closing > 0 {
		return time.Since(w.lastClose) < watchedGrace
	}
	return time.Since(w.lastClose) < endingGrace
}
