package clientio

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// closingBytes is the most that the closing alert of TLS and the close itself add to a socket's input.
	closingBytes = 32
	// jiffy is the coarsest step of the kernel's times.
	jiffy = 10 * time.Millisecond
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
	return milliseconds(tcpInfo(raw).Last_data_sent)
}

// waitBeforeClose returns how long a client that has closed had waited for a reply, or 0 if that is unknown.
// Its close is its last packet, unless it has acknowledged a reply or a keepalive probe since.
// With TLS, an alert precedes the close. If no more than that has followed some earlier input, the wait began there.
func waitBeforeClose(raw syscall.RawConn, earlier input) time.Duration {
	info := tcpInfo(raw)
	sinceInput := milliseconds(info.Last_data_recv)
	sinceClose := milliseconds(info.Last_ack_recv)
	if earlier.bytes > 0 && info.Bytes_received-earlier.bytes <= closingBytes {
		sinceInput = time.Since(earlier.at)
	}
	replied := milliseconds(info.Last_data_sent)+jiffy < sinceInput
	if info.State != unix.BPF_TCP_CLOSE_WAIT || sinceInput >= KeepAliveIdle || replied {
		return 0
	}
	return max(sinceInput-sinceClose, 0)
}

// inputEnded says whether the client's close has reached this host, whatever input lies before it.
func inputEnded(raw syscall.RawConn) bool {
	state := tcpInfo(raw).State
	return state == unix.BPF_TCP_CLOSE_WAIT || state == unix.BPF_TCP_CLOSE
}

func inputOf(raw syscall.RawConn) input {
	info := tcpInfo(raw)
	return input{bytes: info.Bytes_received, at: time.Now().Add(-milliseconds(info.Last_data_recv))}
}

func milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }
