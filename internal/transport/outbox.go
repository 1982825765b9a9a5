package transport

import (
	"runtime"
	"sync"

	"shardkv/internal/wake"
)

// outbox coalesces frames: while one message is being written the next ones
// gather, so that a busy stream pays for a message and not for each frame.
type outbox struct {
	mu     sync.Mutex
	room   sync.Cond // waited on by put when full
	chunks []chunk   // not yet written, oldest first
	bytes  int
	last   uint64 // number of the newest frame put
	taken  uint64 // number of the newest frame handed to the connection
	err    error  // why it is closed
	busy   bool   // somebody is writing
	failed error  // what a write met

	wake chan struct{} // capacity 1
	send func([]byte) error
}

type chunk struct {
	buf  *[]byte
	last uint64
}

func newOutbox(send func([]byte) error) *outbox {
	o := &outbox{wake: make(chan struct{}, 1), send: send}
	o.room.L = &o.mu
	return o
}

// frame is what put takes.
type frame struct {
	size  int                      // about what it will measure, in bytes
	wait  bool                     // for room, if there is none
	alone func(number uint64) bool // the caller of put writes it, if no other frame is here; nil = never
}

// put appends one frame, written by fill, and returns its number. When full it waits,
// or returns errFull.
func (o *outbox) put(f frame, fill func(b []byte, number uint64) []byte) (uint64, error) {
	o.mu.Lock()
	for o.err == nil && o.bytes > maxQueued-MaxMessage { // whatever f's size, or small frames would starve large ones
		if !f.wait {
			o.mu.Unlock()
			return 0, errFull
		}
		o.room.Wait()
	}
	if o.err != nil {
		o.mu.Unlock()
		return 0, o.err
	}
	n := len(o.chunks)
	idle := n == 0
	if idle || len(*o.chunks[n-1].buf)+f.size > maxFlush {
		buf := chunks.Get(frameHead + f.size)
		*buf = (*buf)[:frameHead] // filled in when it is sent
		o.chunks = append(o.chunks, chunk{buf: buf})
		n++
	}
	c := &o.chunks[n-1]
	o.last++
	before := len(*c.buf)
	*c.buf = fill(*c.buf, o.last)
	c.last = o.last
	o.bytes += len(*c.buf) - before
	number, poke := o.last, idle
	if idle && f.alone != nil && o.writable() && f.alone(number) {
		o.write()
		poke = len(o.chunks) > 0 || o.failed != nil
	}
	o.mu.Unlock()
	if poke {
		wake.Poke(o.wake)
	}
	return number, nil
}

// writable says whether write may be called. o.mu is held.
func (o *outbox) writable() bool { return len(o.chunks) > 0 && !o.busy && o.failed == nil }

// write hands the oldest chunk to the connection. o.mu is held, but not meanwhile.
func (o *outbox) write() {
	c := o.chunks[0]
	if len(o.chunks) == 1 {
		o.chunks = o.chunks[:0]
	} else {
		o.chunks = o.chunks[1:]
	}
	o.bytes -= len(*c.buf) - frameHead
	o.taken = c.last
	o.room.Broadcast()
	o.busy = true
	o.mu.Unlock()
	err := o.send(*c.buf)
	chunks.Put(c.buf)
	o.mu.Lock()
	o.busy, o.failed = false, err
}

// close makes every put fail with err and returns the number of the newest
// frame that was handed over: later ones never leave this process.
func (o *outbox) close(err error) (taken uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err, o.chunks, o.bytes = err, nil, 0
	}
	o.room.Broadcast()
	return o.taken
}

// run writes until done is closed or a write fails.
func (o *outbox) run(done <-chan struct{}) error {
	for {
		select {
		case <-done:
			return ErrClosed
		case <-o.wake:
		}
		// Whoever is about to put a frame goes first: it then costs no message of
		// its own. Measured: half the CPU of a busy stream.
		runtime.Gosched()
		if err := o.flush(); err != nil {
			return err
		}
	}
}

// flush writes all that waits, unless a caller of put is writing, who wakes run again.
func (o *outbox) flush() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writable() {
		o.write()
	}
	return o.failed
}
