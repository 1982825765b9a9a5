package durable

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncFileRange is replaced by tests.
var syncFileRange = unix.SyncFileRange

// flush starts the writeback of a file once the previous one is complete, and
// may wait for it. It is only a hint and makes nothing durable, so a system that
// refuses it, as gVisor does, is no error. An I/O error is: the kernel reports
// it once, and the next fsync would succeed.
func flush(f *os.File, wait bool) error {
	flags := unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE
	if wait {
		flags |= unix.SYNC_FILE_RANGE_WAIT_AFTER
	}
	err := syncFileRange(int(f.Fd()), 0, 0, flags)
	if refused(err) || err == unix.EINTR {
		return nil
	}
	return os.NewSyscallError("sync_file_range", err)
}
