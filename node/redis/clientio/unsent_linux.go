package clientio

import "syscall"

// tcpNotSentLowat is TCP_NOTSENT_LOWAT of tcp(7), which package syscall lacks.
const tcpNotSentLowat = 25

// limitUnsent bounds what the kernel takes of a connection's replies beyond what is
// on its way. Accepted connections have the setting of their listener. Where it is
// refused the kernel takes some megabytes.
func limitUnsent(_, _ string, raw syscall.RawConn) error {
	return raw.Control(func(fd uintptr) {
		syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, unsentBytes)
	})
}
