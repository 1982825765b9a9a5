package workers

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// If this fails, a job waits for another or gets a goroutine of its own though one is idle, or
// goroutines stay for good.
func TestPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, started, alive atomic.Int32
		done := make(chan struct{})
		start := func(f func()) {
			started.Add(1)
			alive.Add(1)
			go func() {
				defer alive.Add(-1)
				f()
			}()
		}
		p := New(func(end chan struct{}) { begun.Add(1); <-end }, start, done)
		for _, round := range []struct{ jobs, started, left int32 }{
			{1, 1, 1}, {1, 0, 1}, {3 * MaxIdle, 3*MaxIdle - 1, MaxIdle}, {MaxIdle, 0, MaxIdle},
		} {
			end := make(chan struct{})
			for range round.jobs {
				p.Go(end)
			}
			synctest.Wait()
			jobs := begun.Swap(0)
			close(end)
			synctest.Wait()
			if n, left := started.Swap(0), alive.Load(); jobs != round.jobs || n != round.started || left != round.left {
				t.Errorf("%d jobs at once, %d goroutines started, %d left; want %+v", jobs, n, left, round)
			}
		}
		close(done)
		if synctest.Wait(); alive.Load() != 0 {
			t.Errorf("%d goroutines are left at the end", alive.Load())
		}
	})
}
