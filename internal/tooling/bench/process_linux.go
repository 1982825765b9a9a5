package main

import "syscall"

// processAttr has the kernel end a server when the benchmark dies.
func processAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
