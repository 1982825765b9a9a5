package consensus

import (
	"io"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"shardkv/internal/aio"
)

// async makes direct writes that hold no processor of Go's scheduler while the disk
// works: io_submit(2), whose end is told through an eventfd(2) that the runtime polls.
// One write at a time.
type async struct {
	context aio.Context
	eventfd int
	done    *os.File // the same, never read: the runtime is told of each change of its count
	block   [1]*aio.Write
}

// newAsync returns nil where the kernel, or the sandbox, has no such writes.
func newAsync() *async {
	context, err := aio.Open(1)
	if err != nil {
		return nil
	}
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		context.Close()
		return nil
	}
	return &async{context: context, eventfd: fd, done: os.NewFile(uintptr(fd), "eventfd"), block: [1]*aio.Write{{}}}
}

// write writes b, which is not empty, to a file that is open for direct writes. begun is
// false if the kernel did not take it: nothing is written then.
func (a *async) write(fd uintptr, b []byte, off int64) (begun bool, err error) {
	*a.block[0] = aio.NewWrite(fd, b, off)
	a.block[0].Tell(a.eventfd)
	poll, err := a.done.SyscallConn()
	if err != nil {
		return false, nil
	}
	var written int
	ended := false
	// Submitted inside Read, so that the runtime listens before the write ends.
	_ = poll.Read(func(uintptr) (over bool) {
		if !begun {
			begun = a.context.Submit(a.block[:]) == 1
			return !begun
		}
		written, ended, err = a.reap(false)
		return ended
	})
	for begun && !ended { // whatever became of polling, b is the kernel's until the end
		written, ended, err = a.reap(true)
	}
	runtime.KeepAlive(b)
	if begun && err == nil && written != len(b) {
		err = io.ErrShortWrite
	}
	return begun, err
}

// reap returns the outcome of the write under way, if that has ended. A signal may cut its
// wait short.
func (a *async) reap(wait bool) (written int, ended bool, err error) {
	var events [1]aio.Event
	if n, err := a.context.Reap(events[:], wait); n == 0 {
		return 0, err != nil, err
	}
	written, err = events[0].Outcome()
	return written, true, os.NewSyscallError("io_submit", err)
}

// close is for when no write is under way.
func (a *async) close() error {
	a.context.Close()
	return a.done.Close()
}
