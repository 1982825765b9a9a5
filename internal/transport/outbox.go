package transport

import (
	"runtime"
	"slices"
	"sync"

	"shardkv/internal/base/wake"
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

// put appends a frame of about size bytes, written by fill, and returns its number.
// A full outbox returns ErrFull unless wait is set.
func (o *outbox) put(size int, wait bool, fill func(b []byte, number uint64) []byte) (uint64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.err == nil && o.bytes > maxQueued-MaxMessage { // whatever the size, or small frames would starve large ones
		if !wait {
			return 0, ErrFull
		}
		o.room.Wait()
	}
	if o.err != nil {
		return 0, o.err
	}
	n := len(o.chunks)
	idle := n == 0
	if idle || len(*o.chunks[n-1].buf)+size > maxFlush {
		buf := chunks.Get(frameHead + size)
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
	if idle {
		wake.Poke(o.wake)
	}
	return o.last, nil
}

// take removes the oldest chunk, which then counts as handed over; nil if there is none.
func (o *outbox) take() *[]byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.chunks) == 0 {
		return nil
	}
	c := o.chunks[0]
	o.chunks = slices.Delete(o.chunks, 0, 1)
	o.bytes -= len(*c.buf) - frameHead
	o.taken = c.last
	o.room.Broadcast()
	return c.buf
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
		for buf := o.take(); buf != nil; buf = o.take() {
			if err := o.send(*buf); err != nil {
				return err
			}
			chunks.Put(buf)
		}
	}
}
