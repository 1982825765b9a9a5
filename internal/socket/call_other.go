//go:build !linux || race

package socket

import "syscall"

// The race detector learns from these two that a write comes before its read.

func receive(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

func send(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }

// WriteTogether is Write: only Linux has one call for many sockets.
func WriteTogether(fd uintptr, p []byte) (written int, err error) { return Write(fd, p) }
