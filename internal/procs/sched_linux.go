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
	changeThreads(func(id int) bool {
		attr, err := unix.SchedGetAttr(id, 0)
		if err != nil || attr.Policy != unix.SCHED_NORMAL {
			return false
		}
		attr.Policy = unix.SCHED_BATCH
		return unix.SchedSetAttr(id, attr, 0) == nil
	})
}

// changeThreads calls change with each thread of the process, until it has changed none:
// threads that begin meanwhile inherit the old or the new. done is false if they could not
// be listed, as for want of a file descriptor.
func changeThreads(change func(id int) (changed bool)) (done bool) {
	for {
		list, changed := threads(), false
		for _, thread := range list {
			if id, err := strconv.Atoi(thread); err == nil && change(id) {
				changed = true
			}
		}
		if !changed {
			return len(list) > 0
		}
	}
}
