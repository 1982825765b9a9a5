//go:build !linux

package durable

import "os"

// flush is for Linux.
func flush(*os.File, bool) error { return nil }
