//go:build !linux

package harness

import "syscall"

func processAttr() *syscall.SysProcAttr { return nil }
