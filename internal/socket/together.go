package socket

import "syscall"

// How many writes share a call at most, and their bytes together.
const (
	MaxParts = 64
	MaxBytes = maxCall
)

// Part is one of the writes of WriteTogether.
type Part struct {
	To   syscall.RawConn // a non-blocking socket, of no other part
	Left []byte          // what is not written yet; not empty to begin with
	Lost bool            // nobody knows how much was: the connection is of no use any more
}
