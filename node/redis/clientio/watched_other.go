//go:build !linux

package clientio

import "syscall"

// closePoller leaves each close to the goroutine that watches its connection.
type closePoller struct{}

func openClosePoller() closePoller { return closePoller{} }

func (closePoller) close()                     {}
func (closePoller) add(syscall.RawConn, int32) {}
func (closePoller) remove(syscall.RawConn)     {}
func (closePoller) closed(func(id int32) bool) {}
