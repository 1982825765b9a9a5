package procs

import (
	"os"
	"runtime"
	"strconv"
	"time"
)

// How late the monitor of Go's runtime may wake. While a process works, it wakes every 20 µs to
// take processors from threads that wait in system calls, and interrupts a core each time.
const (
	// With several processors. That saves a third of the CPU of a lone client's SETs, and two
	// thirds of their 99th percentile (two cores, three nodes). But a thread that waits for the
	// disk keeps its processor for twice as long.
	monitorSlack = time.Millisecond
	// With one, nobody waits for the disk in a system call: see Spread. This is a tick of the
	// usual kernel, so the monitor needs no interrupt of its own: 4 % more SETs of 64 clients.
	singleSlack = 4 * time.Millisecond
)

// monitor lets that thread wake late. Without CAP_SYS_NICE it changes nothing.
type monitor struct {
	thread  string // its id; "" = unknown
	slack   time.Duration
	usual   []byte // the slack that the process began with
	threads int    // that there were when the others were given it
}

func slackFile(thread string) string { return "/proc/" + thread + "/timerslack_ns" }

// threads returns the ids of the threads in the order of their start: the main one, the monitor.
func threads() []string {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return nil
	}
	defer dir.Close()
	ids, _ := dir.Readdirnames(0)
	return ids
}

// restMonitor has it rest as is right for several processors.
func restMonitor() *monitor {
	m := new(monitor)
	if ids := threads(); len(ids) >= 2 {
		if usual, err := os.ReadFile(slackFile(ids[0])); err == nil {
			m.thread, m.usual = ids[1], usual
		}
	}
	m.rest(false)
	return m
}

// rest sets its slack. Threads that it has started since the last call have inherited that, and
// would be late for the program's timers: they get the usual one back.
func (m *monitor) rest(single bool) {
	if m.thread == "" {
		return
	}
	slack := monitorSlack
	if single {
		slack = singleSlack
	}
	if slack != m.slack {
		m.slack = slack
		if os.WriteFile(slackFile(m.thread), strconv.AppendInt(nil, int64(slack), 10), 0) != nil {
			m.thread = ""
			return
		}
	}
	if n, _ := runtime.ThreadCreateProfile(nil); n != m.threads {
		m.threads = n
		for _, id := range threads() {
			if id != m.thread {
				_ = os.WriteFile(slackFile(id), m.usual, 0) // it may have ended
			}
		}
	}
}
