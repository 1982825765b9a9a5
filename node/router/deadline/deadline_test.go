package deadline

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, a shared commit is sent on for clients that have all left, or one client cancels it for the others.
func TestCancelWithAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, firstLeaves := context.WithCancel(t.Context())
		second, secondLeaves := context.WithCancel(t.Context())
		shared := WithTimeout(t.Context(), time.Hour)
		defer shared.Stop()
		defer shared.CancelWithAll([]context.Context{first, second})()
		firstLeaves()
		synctest.Wait()
		if shared.Err() != nil {
			t.Fatal("one client has cancelled it")
		}
		secondLeaves()
		synctest.Wait()
		if shared.Err() != context.Canceled {
			t.Fatalf("after both have left: %v", shared.Err())
		}
	})
}

func TestWhenARequestExpires(t *testing.T) {
	const timeout = 8 * time.Second
	for name, tc := range map[string]struct {
		eachSecond func(d *Deadline, start time.Time)
		want       time.Duration
	}{
		"no progress":                       {func(*Deadline, time.Time) {}, timeout},
		"waiting":                           {(*Deadline).Waiting, MaxTimeouts*timeout - time.Second},
		"progress, until the caller leaves": {func(d *Deadline, _ time.Time) { d.Progress() }, 5 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			caller, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			d, start := New(NewTimers(t.Context(), timeout)), time.Now()
			defer d.Stop()
			for d.Start(caller); !d.Expired(); synctest.Wait() {
				tc.eachSecond(d, start)
				d.Sleep(time.Second)
			}
			<-d.Notify()
			d.Progress()
			if took := time.Since(start); took != tc.want || !d.Expired() {
				t.Errorf("%s: expired %v after %v, want %v", name, d.Expired(), took, tc.want)
			}
		})
	}
}

func TestASharedTimerEndsNoRequestEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 8 * time.Second
		timers := NewTimers(t.Context(), timeout)
		timers.Next()
		<-time.After(timeout / 10)
		d, start := New(timers), time.Now()
		defer d.Stop()
		for d.Start(t.Context()); !d.Expired(); {
			<-d.Notify()
		}
		if took := time.Since(start); took != timeout {
			t.Errorf("expired after %v", took)
		}
	})
}

func TestProgressNeverShortens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		d := WithTimeout(t.Context(), time.Second)
		defer d.Stop()
		Progress(d, 3)
		Progress(d, 1)
		<-d.Done()
		if at, _ := d.Deadline(); time.Since(start) != 3*time.Second || !at.Equal(time.Now()) {
			t.Errorf("ended after %v, with a deadline after %v", time.Since(start), at.Sub(start))
		}
	})
}
