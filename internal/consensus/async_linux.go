package consensus

import (
	"io"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// async makes direct writes that hold no processor of Go's scheduler while the disk
// works: io_submit(2), whose end is told through an eventfd(2) that the runtime polls.
// One write at a time.
type async struct {
	context uintptr  // aio_context_t
	done    *os.File // never read: the runtime is told of each change of its count
	block   *iocb
}

// iocb is struct iocb of linux/aio_abi.h, without names for what stays zero.
type iocb struct {
	_       uint64
	_, _    uint32
	opcode  uint16
	_       int16
	fd      uint32
	buf     uint64
	bytes   uint64
	offset  int64
	_       uint64
	flags   uint32
	eventfd uint32
}

// ioEvent is struct io_event of the same file.
type ioEvent struct {
	_, _   uint64
	result int64 // bytes written, or -errno
	_      int64
}

// newAsync returns nil where the kernel, or the sandbox, has no such writes.
func newAsync() *async {
	a := new(async)
	if _, _, e := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&a.context)), 0); e != 0 {
		return nil
	}
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		a.destroy()
		return nil
	}
	const write, tell = 1, 1 // IOCB_CMD_PWRITE, IOCB_FLAG_RESFD
	a.done = os.NewFile(uintptr(fd), "eventfd")
	a.block = &iocb{opcode: write, flags: tell, eventfd: uint32(fd)}
	return a
}

// write writes b, which is not empty, to a file that is open for direct writes. begun is
// false if the kernel did not take it: nothing is written then.
func (a *async) write(fd uintptr, b []byte, off int64) (begun bool, err error) {
	c := a.block
	c.fd, c.buf, c.bytes, c.offset = uint32(fd), uint64(uintptr(unsafe.Pointer(&b[0]))), uint64(len(b)), off
	poll, err := a.done.SyscallConn()
	if err != nil {
		return false, nil
	}
	var written int
	ended := false
	// Submitted inside Read, so that the runtime listens before the write ends.
	_ = poll.Read(func(uintptr) (over bool) {
		if !begun {
			taken, _, _ := unix.Syscall(unix.SYS_IO_SUBMIT, a.context, 1, uintptr(unsafe.Pointer(&c)))
			begun = taken == 1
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
	var (
		e     ioEvent
		n     uintptr
		errno unix.Errno
	)
	if wait {
		n, _, errno = unix.Syscall6(unix.SYS_IO_GETEVENTS, a.context, 1, 1, uintptr(unsafe.Pointer(&e)), 0, 0)
	} else {
		n, _, errno = unix.RawSyscall6(unix.SYS_IO_GETEVENTS, a.context, 0, 1, uintptr(unsafe.Pointer(&e)), 0, 0)
	}
	switch {
	case n == 0 || errno == unix.EINTR:
		return 0, false, nil
	case errno != 0:
		return 0, true, os.NewSyscallError("io_getevents", errno)
	case e.result < 0:
		return 0, true, os.NewSyscallError("io_submit", unix.Errno(-e.result))
	}
	return int(e.result), true, nil
}

func (a *async) destroy() { _, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, a.context, 0, 0) }

// close is for when no write is under way.
func (a *async) close() error {
	a.destroy()
	return a.done.Close()
}
