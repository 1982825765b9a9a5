package socket

import (
	"runtime"
	"sync"
	"syscall"

	"shardkv/internal/aio"
	"shardkv/internal/procs"
)

const (
	// maxShared is how many writes share a call, and maxSharedBytes how large each may be:
	// together no more than maxCall.
	maxShared      = 64
	maxSharedBytes = maxCall / maxShared
	// leastShared is how many writes are worth the two calls that sharing takes.
	leastShared = 3
)

// part is one write in a call of many.
type part struct {
	fd   uintptr
	p    []byte // what is left to write
	err  error
	done chan struct{} // capacity 1
}

var parts = sync.Pool{New: func() any { return &part{done: make(chan struct{}, 1)} }}

// batcher gathers the writes of a process. The goroutine of the first makes the call for all.
type batcher struct {
	mu      sync.Mutex
	waiting []*part

	calling sync.Mutex // guards all below
	context aio.Context
	taken   []*part
	writes  [maxShared]aio.Write
	list    [maxShared]*aio.Write
	events  [maxShared]aio.Event
}

// theBatcher is nil where the kernel has no such call.
var theBatcher = sync.OnceValue(func() *batcher {
	context, err := aio.Open(maxShared)
	if err != nil {
		return nil
	}
	return &batcher{context: context}
})

// WriteTogether is Write for one of many goroutines that were woken at once, each to write a
// little to a socket of its own. While the process has one processor it lets the others go
// first, and one system call writes for all. fd must stay open until it returns.
func WriteTogether(fd uintptr, p []byte) (written int, err error) {
	if !bare || !procs.Single() || theBatcher() == nil {
		return Write(fd, p)
	}
	return theBatcher().write(fd, p)
}

func (b *batcher) write(fd uintptr, p []byte) (written int, err error) {
	if len(p) == 0 || len(p) > maxSharedBytes {
		return Write(fd, p)
	}
	s := parts.Get().(*part)
	s.fd, s.p = fd, p
	b.join(s)
	written, err = len(p)-len(s.p), s.err
	s.p, s.err = nil, nil
	parts.Put(s)
	if err != nil && err != syscall.EINTR {
		return written, err
	}
	n, err := Write(fd, p[written:]) // nothing, as a rule
	return written + n, err
}

// join returns once s has had its turn. What is left of it then is its owner's to write.
func (b *batcher) join(s *part) {
	b.mu.Lock()
	before := len(b.waiting)
	if before < maxShared {
		b.waiting = append(b.waiting, s)
	}
	b.mu.Unlock()
	switch {
	case before == 0:
		runtime.Gosched()
		b.serve()
	case before < maxShared:
		<-s.done
	}
}

// serve gives all that wait their turn. The caller's is the first.
func (b *batcher) serve() {
	b.calling.Lock()
	defer b.calling.Unlock()
	b.mu.Lock()
	b.taken, b.waiting = b.waiting, b.taken[:0]
	b.mu.Unlock()
	if len(b.taken) >= leastShared {
		b.call()
	}
	for _, s := range b.taken[1:] {
		s.done <- struct{}{}
	}
}

// call writes what was taken, as far as the kernel and the sockets take it.
func (b *batcher) call() {
	for i, s := range b.taken {
		b.writes[i] = aio.NewWrite(s.fd, s.p, 0)
		b.writes[i].Tag, b.list[i] = uint64(i), &b.writes[i]
	}
	left := b.context.SubmitNow(b.list[:len(b.taken)])
	for wait := false; left > 0; wait = true { // Linux has ended them all; a sandbox may not have
		n, err := b.context.Reap(b.events[:left], wait)
		if err != nil {
			b.giveUp(err)
			return
		}
		for _, e := range b.events[:n] {
			s := b.taken[e.Tag]
			written, err := e.Outcome()
			s.p, s.err = s.p[written:], err
		}
		left -= n
	}
}

// giveUp fails the writes of a call whose outcome cannot be had. No later call is taken, since
// it would find their events.
func (b *batcher) giveUp(err error) {
	for _, s := range b.taken {
		s.err = err
	}
	b.context.Close()
	b.context = 0
}
