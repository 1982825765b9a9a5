//go:build !race

package socket

import (
	"runtime"
	"sync"
	"syscall"

	"shardkv/internal/aio"
)

const (
	// maxShared is how many writes share a call, and maxSharedBytes how large each may be:
	// together no more than maxCall.
	maxShared      = 64
	maxSharedBytes = maxCall / maxShared
	// leastShared is how many writes are worth the two calls that sharing takes.
	leastShared = 3
)

// share is one write in a call of many.
type share struct {
	fd   uintptr
	p    []byte // what is left to write
	err  error
	done chan struct{} // capacity 1
}

var shares = sync.Pool{New: func() any { return &share{done: make(chan struct{}, 1)} }}

// sharing gathers the writes of a process. The goroutine of the first makes the call for all.
type sharing struct {
	mu      sync.Mutex
	waiting []*share

	calling sync.Mutex // guards all below
	context aio.Context
	taken   []*share
	writes  [maxShared]aio.Write
	list    [maxShared]*aio.Write
	events  [maxShared]aio.Event
}

// shared is nil where the kernel has no such call.
var shared = sync.OnceValue(func() *sharing {
	context, err := aio.Open(maxShared)
	if err != nil {
		return nil
	}
	return &sharing{context: context}
})

// WriteTogether is Write for one of many goroutines that were woken at once, each to write a
// little to a socket of its own. While the process has one processor it lets the others go
// first, and one system call writes for all. fd must stay open until it returns.
func WriteTogether(fd uintptr, p []byte) (written int, err error) {
	if len(p) == 0 || len(p) > maxSharedBytes || runtime.GOMAXPROCS(0) > 1 || shared() == nil {
		return Write(fd, p)
	}
	s := shares.Get().(*share)
	s.fd, s.p = fd, p
	shared().join(s)
	written, err = len(p)-len(s.p), s.err
	s.p, s.err = nil, nil
	shares.Put(s)
	if err != nil && err != syscall.EINTR {
		return written, err
	}
	n, err := Write(fd, p[written:]) // nothing, as a rule
	return written + n, err
}

// join returns once s has had its turn. What is left of it then is its owner's to write.
func (g *sharing) join(s *share) {
	g.mu.Lock()
	before := len(g.waiting)
	if before < maxShared {
		g.waiting = append(g.waiting, s)
	}
	g.mu.Unlock()
	switch {
	case before == 0:
		runtime.Gosched()
		g.serve()
	case before < maxShared:
		<-s.done
	}
}

// serve gives all that wait their turn. The caller's is the first.
func (g *sharing) serve() {
	g.calling.Lock()
	defer g.calling.Unlock()
	g.mu.Lock()
	g.taken, g.waiting = g.waiting, g.taken[:0]
	g.mu.Unlock()
	if len(g.taken) >= leastShared {
		g.call()
	}
	for _, s := range g.taken[1:] {
		s.done <- struct{}{}
	}
}

// call writes what was taken, as far as the kernel and the sockets take it.
func (g *sharing) call() {
	for i, s := range g.taken {
		g.writes[i] = aio.NewWrite(s.fd, s.p, 0)
		g.writes[i].Tag, g.list[i] = uint64(i), &g.writes[i]
	}
	left := g.context.SubmitNow(g.list[:len(g.taken)])
	for wait := false; left > 0; wait = true { // Linux has ended them all; a sandbox may not have
		n, err := g.context.Reap(g.events[:left], wait)
		if err != nil {
			g.giveUp(err)
			return
		}
		for _, e := range g.events[:n] {
			s := g.taken[e.Tag]
			written, err := e.Outcome()
			s.p, s.err = s.p[written:], err
		}
		left -= n
	}
}

// giveUp fails the writes of a call whose outcome cannot be had. No later call is taken, since
// it would find their events.
func (g *sharing) giveUp(err error) {
	for _, s := range g.taken {
		s.err = err
	}
	g.context.Close()
	g.context = 0
}
