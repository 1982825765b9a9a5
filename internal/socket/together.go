package socket

import "syscall"

// MaxParts is how many writes share a call. Together they should stay within 256 KiB, since
// the garbage collector cannot stop it.
const MaxParts = 64

// Part is one of the writes of WriteTogether.
type Part struct {
	To   syscall.RawConn // a non-blocking socket, of no other part
	Left []byte          // what is not written yet; not empty to begin with
	Lost bool            // nobody knows how much was: the connection is of no use any more
}
