package clientio

import "syscall"

// closePoller is an epoll instance that reports the end of each socket's input once. If the kernel
// refuses it, each close is still seen by its own goroutine.
type closePoller int

func openClosePoller() closePoller {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return -1
	}
	return closePoller(fd)
}

func (p closePoller) close() { syscall.Close(int(p)) }

func (p closePoller) add(raw syscall.RawConn, id int32) {
	event := syscall.EpollEvent{Events: syscall.EPOLLRDHUP | syscall.EPOLLONESHOT, Fd: id}
	raw.Control(func(fd uintptr) { syscall.EpollCtl(int(p), syscall.EPOLL_CTL_ADD, int(fd), &event) })
}

func (p closePoller) remove(raw syscall.RawConn) {
	raw.Control(func(fd uintptr) { syscall.EpollCtl(int(p), syscall.EPOLL_CTL_DEL, int(fd), nil) })
}

// closed yields the ids of the sockets whose input has ended since the last call.
func (p closePoller) closed(yield func(id int32) bool) {
	var events [32]syscall.EpollEvent
	for n := len(events); n == len(events); {
		n, _ = syscall.EpollWait(int(p), events[:], 0)
		for i := range n {
			if !yield(events[i].Fd) {
				return
			}
		}
	}
}
