package procs

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestLetOthersFinish: every thread gives way, those that come later too. The tests
// may run under another policy, which stays.
func TestLetOthersFinish(t *testing.T) {
	letOthersFinish()
	var wg sync.WaitGroup
	for range 32 {
		wg.Go(func() { _, _ = os.ReadDir("/proc") }) // threads for system calls
	}
	wg.Wait()
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		id, err := strconv.Atoi(task.Name())
		if err != nil {
			t.Fatal(err)
		}
		if attr, err := unix.SchedGetAttr(id, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
			t.Errorf("thread %d interrupts others", id)
		}
	}
}

// If this fails, the runtime interrupts whatever the process does, every 20 µs, or the
// program's own timers are late. Who may not look at other threads' slack may not set it
// either, and nothing is changed.
func TestRestMonitor(t *testing.T) {
	m := restMonitor()
	defer m.rest(false)
	late := func(single bool, want time.Duration) {
		t.Helper()
		var got []string
		for seen := []string(nil); !slices.Equal(seen, threads()); { // the monitor may start one meanwhile
			seen, got = threads(), nil
			m.threads--
			m.rest(single)
			for _, id := range seen {
				slack, err := os.ReadFile(slackFile(id))
				if errors.Is(err, os.ErrPermission) {
					return
				}
				if err == nil && string(slack) != string(m.usual) {
					got = append(got, strings.TrimSpace(string(slack)))
				}
			}
		}
		if !slices.Equal(got, []string{strconv.Itoa(int(want))}) {
			t.Errorf("threads may be late by %v ns, want one by %v", got, want)
		}
	}
	late(false, monitorSlack)
	_ = os.WriteFile(slackFile(threads()[2]), []byte("777777"), 0) // as if the monitor had started it
	late(true, singleSlack)
}
