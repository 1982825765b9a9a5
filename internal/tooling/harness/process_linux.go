package harness

import "syscall"

// processAttr has the kernel end a node when the test that started it dies.
func processAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
