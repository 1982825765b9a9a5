package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// suspended returns for how long the host has been suspended since it booted.
func suspended() time.Duration {
	var awake, total unix.Timespec
	if unix.ClockGettime(unix.CLOCK_UPTIME_RAW, &awake) != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &total) != nil {
		return 0
	}
	return time.Duration(total.Nano() - awake.Nano())
}
