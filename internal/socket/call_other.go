//go:build !linux || race

package socket

import "syscall"

// bare says whether calls leave the runtime out.
const bare = false

// The race detector learns from these two that a write comes before its read.

func receive(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

func send(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
