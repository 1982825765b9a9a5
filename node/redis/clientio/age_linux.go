package clientio

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ageOf returns how long a socket, on which nothing has been sent yet, has waited to be accepted.
func ageOf(raw syscall.RawConn) (age time.Duration) {
	raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			age = time.Duration(info.Last_data_sent) * time.Millisecond
		}
	})
	return age
}
