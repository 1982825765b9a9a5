package aio

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Context is an aio_context_t.
type Context uintptr

// Write is struct iocb of linux/aio_abi.h, without names for what stays zero.
type Write struct {
	Tag     uint64 // comes back in its Event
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

// Event is struct io_event of the same file: the end of a Write.
type Event struct {
	Tag    uint64
	_      uint64
	result int64 // bytes written, or -errno
	_      int64
}

// NewWrite describes a write of b, at offset 0 if fd is a socket. b must be on the heap, and
// the caller keeps it alive until the Event has come.
func NewWrite(fd uintptr, b []byte, offset int64) Write {
	const pwrite = 1 // IOCB_CMD_PWRITE
	buf := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	return Write{opcode: pwrite, fd: uint32(fd), buf: uint64(buf), bytes: uint64(len(b)), offset: offset}
}

// Tell has the end of the write told through an eventfd(2).
func (w *Write) Tell(eventfd int) {
	const resfd = 1 // IOCB_FLAG_RESFD
	w.flags, w.eventfd = resfd, uint32(eventfd)
}

// Outcome returns the bytes that were written, or a syscall.Errno.
func (e Event) Outcome() (int, error) {
	if e.result < 0 {
		return 0, unix.Errno(-e.result)
	}
	return int(e.result), nil
}

// Open returns a context for so many writes at a time; an error where the kernel, or the
// sandbox, has none.
func Open(writes int) (c Context, err error) {
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, uintptr(writes), uintptr(unsafe.Pointer(&c)), 0); errno != 0 {
		return 0, os.NewSyscallError("io_setup", errno)
	}
	return c, nil
}

// Submit begins writes to files and returns how many, from the first on, the kernel took.
func (c Context) Submit(writes []*Write) int {
	n, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, uintptr(c), uintptr(len(writes)), uintptr(unsafe.Pointer(&writes[0])))
	return taken(n, errno)
}

// SubmitNow is Submit for non-blocking sockets, whose writes end within the call. Go's
// runtime is not told of it, so they must be small.
func (c Context) SubmitNow(writes []*Write) int {
	n, _, errno := unix.RawSyscall(unix.SYS_IO_SUBMIT, uintptr(c), uintptr(len(writes)), uintptr(unsafe.Pointer(&writes[0])))
	return taken(n, errno)
}

func taken(n uintptr, errno syscall.Errno) int {
	if errno != 0 {
		return 0
	}
	return int(n)
}

// Reap fills events with those of writes that have ended and returns their number. With wait
// it waits for one; a signal may cut that short.
func (c Context) Reap(events []Event, wait bool) (int, error) {
	var (
		n     uintptr
		errno syscall.Errno
	)
	if wait {
		n, _, errno = unix.Syscall6(unix.SYS_IO_GETEVENTS, uintptr(c), 1, uintptr(len(events)), uintptr(unsafe.Pointer(&events[0])), 0, 0)
	} else {
		n, _, errno = unix.RawSyscall6(unix.SYS_IO_GETEVENTS, uintptr(c), 0, uintptr(len(events)), uintptr(unsafe.Pointer(&events[0])), 0, 0)
	}
	if errno != 0 && errno != unix.EINTR {
		return 0, os.NewSyscallError("io_getevents", errno)
	}
	return taken(n, errno), nil
}

// Close is for when no write is under way.
func (c Context) Close() { _, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, uintptr(c), 0, 0) }
