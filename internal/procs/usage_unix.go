//go:build unix

package procs

import (
	"time"

	"golang.org/x/sys/unix"
)

// usage returns the CPU time of this process, its page faults that waited for the disk, and
// when that was.
func usage() (cpu time.Duration, faults int64, at time.Time) {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // fails for no process itself
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), int64(u.Majflt), time.Now()
}
