//go:build !linux

package socket

// WriteTogether leaves everything to its caller: only Linux has one call for many sockets.
func WriteTogether([]Part) {}
