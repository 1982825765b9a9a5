package procs

import (
	"strconv"

	"golang.org/x/sys/unix"
)

// letOthersFinish has the kernel schedule this process as SCHED_BATCH of sched(7):
// a thread that is woken waits until the one on its core pauses. Otherwise each
// command, message and answer interrupts who is about to send the next one, and
// travels alone; most of all where processes on one host are in sessions or
// services of their own. What the operator has chosen stays; what the kernel
// refuses is left out.
func letOthersFinish() {
	for changed := true; changed; { // threads begun meanwhile inherit either
		changed = false
		for _, thread := range threads() {
			id, err := strconv.Atoi(thread)
			if err != nil {
				continue
			}
			attr, err := unix.SchedGetAttr(id, 0)
			if err != nil || attr.Policy != unix.SCHED_NORMAL {
				continue
			}
			attr.Policy = unix.SCHED_BATCH
			changed = unix.SchedSetAttr(id, attr, 0) == nil || changed
		}
	}
}
