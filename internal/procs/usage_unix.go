//go:build unix

package procs

import (
	"time"

	"golang.org/x/sys/unix"
)

var started = time.Now()

// use is what this process has used in some time.
type use struct {
	time, cpu time.Duration
	faults    int64 // page faults that waited for the disk
}

// usage returns that since its start.
func usage() use {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // fails for no process itself
	return use{time.Since(started), time.Duration(u.Utime.Nano() + u.Stime.Nano()), int64(u.Majflt)}
}

func (u use) since(v use) use { return use{u.time - v.time, u.cpu - v.cpu, u.faults - v.faults} }
func (u use) plus(v use) use  { return use{u.time + v.time, u.cpu + v.cpu, u.faults + v.faults} }

// share returns how many processors were in use, on average.
func (u use) share() float64 { return float64(u.cpu) / float64(u.time) }
