//go:build !linux

package clientio

import "syscall"

// limitUnsent leaves it to the kernel, which takes up to some megabytes.
func limitUnsent(string, string, syscall.RawConn) error { return nil }
