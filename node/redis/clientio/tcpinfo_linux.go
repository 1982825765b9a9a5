package clientio

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tcpInfo returns the zero value if the kernel tells nothing.
func tcpInfo(raw syscall.RawConn) (info unix.TCPInfo) {
	raw.Control(func(fd uintptr) {
		if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = *got
		}
	})
	return info
}

// ageOf returns how long a socket, on which nothing has been sent yet, has waited to be accepted.
func ageOf(raw syscall.RawConn) time.Duration {
	return time.Duration(tcpInfo(raw).Last_data_sent) * time.Millisecond
}

// waitBeforeClose returns how long a client that has closed had waited for a reply, or 0 if that is unknown.
// Its close is its last packet, unless it has acknowledged a reply or a keepalive probe since.
func waitBeforeClose(raw syscall.RawConn) time.Duration {
	info := tcpInfo(raw)
	probed := time.Duration(info.Last_data_recv)*time.Millisecond >= KeepAliveIdle
	if info.State != unix.BPF_TCP_CLOSE_WAIT || probed || info.Last_data_sent < info.Last_data_recv || info.Last_ack_recv > info.Last_data_recv {
		return 0
	}
	return time.Duration(info.Last_data_recv-info.Last_ack_recv) * time.Millisecond
}
