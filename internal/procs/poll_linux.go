package procs

import (
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// bell is an eventfd(2) that the runtime polls with all sockets; nil if there is none. It
// is never read: the runtime is told of each change of its count.
var bell = sync.OnceValue(func() syscall.RawConn {
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil
	}
	raw, _ := os.NewFile(uintptr(fd), "eventfd").SyscallConn() // fails for no file but nil
	return raw
})

// awaitPoll returns once the runtime has looked at the network, which it does when no
// goroutine can run, or after 10 ms.
func awaitPoll() {
	if bell() == nil {
		return
	}
	rung, one := false, uint64(1)
	_ = bell().Read(func(fd uintptr) (over bool) { // after an error nothing was waited for
		if rung {
			return true
		}
		_, _, errno := unix.RawSyscall(unix.SYS_WRITE, fd, uintptr(unsafe.Pointer(&one)), unsafe.Sizeof(one))
		rung = true
		return errno != 0
	})
}
