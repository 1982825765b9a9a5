package raftlog

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// If this fails, a process that was paused in a write takes its disk for one that hangs.
func TestPauseIsNoHang(t *testing.T) {
	const stall = time.Second
	var resumed bytes.Buffer
	waker := exec.Command("sh", "-c", `trap 'kill -CONT $PPID' EXIT
		until grep -q '^State:.T' /proc/$PPID/status; do kill -0 $PPID || exit; sleep 0.01; done
		sleep 1; date -Ins`)
	waker.Stdout = &resumed
	if err := waker.Start(); err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	g := &guard{fail: func(err error) { failed <- err }, stall: stall}
	g.watch("a write that never returns")
	if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	err := <-failed
	end := time.Now()
	if err := waker.Wait(); err != nil {
		t.Fatal(err)
	}
	since, bad := time.Parse(time.RFC3339Nano+"\n", resumed.String())
	if bad != nil {
		t.Fatal(bad)
	}
	if had := end.Sub(since); !errors.Is(err, ErrHangs) || had < stall/4 {
		t.Errorf("%v after the pause: %v", had, err)
	}
}
