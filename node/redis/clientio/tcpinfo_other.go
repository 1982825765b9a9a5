//go:build !linux

package clientio

import (
	"syscall"
	"time"
)

// ageOf takes a socket to be as old as its acceptance.
func ageOf(syscall.RawConn) time.Duration { return 0 }

// waitBeforeClose does not know how long a client has waited.
func waitBeforeClose(syscall.RawConn, input) time.Duration { return 0 }

// inputEnded sees the client's close only if no input lies before it.
func inputEnded(raw syscall.RawConn) bool {
	n, err := peek(raw)
	return n <= 0 && err != syscall.EAGAIN
}

func inputOf(syscall.RawConn) input { return input{} }
