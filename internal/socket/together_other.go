//go:build !linux

package socket

// WriteTogether is Write: only Linux has one call for many sockets.
func WriteTogether(fd uintptr, p []byte) (written int, err error) { return Write(fd, p) }
