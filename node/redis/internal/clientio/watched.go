package clientio

import (
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// watchedSockets are the connections whose commands are slow enough to be watched for a hang-up.
// Each has a goroutine that sees its close, but that may run later than the command which the
// client has sent next on another connection. The zero value is empty.
type watchedSockets struct {
	any atomic.Bool

	mu        sync.Mutex // is held while an Observer is called
	lastID    int32
	lastClose time.Time
	observers map[int32]Observer
	poller    closePoller // is open while there are any
}

// add returns the id of a watch. raw is nil for a connection without a descriptor.
func (w *watchedSockets) add(raw syscall.RawConn, o Observer) int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.observers) == 0 {
		w.observers = map[int32]Observer{}
		w.poller = openClosePoller()
		w.any.Store(true)
	}
	w.lastID++
	w.observers[w.lastID] = o
	if raw != nil {
		w.poller.add(raw, w.lastID)
	}
	return w.lastID
}

func (w *watchedSockets) remove(raw syscall.RawConn, id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.observers, id)
	if raw != nil {
		w.poller.remove(raw)
	}
	if len(w.observers) == 0 {
		w.any.Store(false)
		w.poller.close()
	}
}

// report tells the Observer of a watch that its input has ended.
func (w *watchedSockets) report(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reportLocked(id)
}

func (w *watchedSockets) reportLocked(id int32) {
	if o := w.observers[id]; o != nil {
		w.lastClose = time.Now()
		o.InputEnded()
	}
}

// reportCloses does so for all closes that have arrived. It takes one system call if there are none.
func (w *watchedSockets) reportCloses() {
	if !w.any.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.observers) == 0 {
		return
	}
	for id := range w.poller.closed {
		w.reportLocked(id)
	}
}

// ClosedWithin says whether a client has lately closed its connection during a slow command.
func (p *Pool) ClosedWithin(d time.Duration) bool {
	w := &p.watched
	w.reportCloses()
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.lastClose) < d
}
