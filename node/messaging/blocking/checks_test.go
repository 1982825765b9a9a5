package blocking

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkersShareACheckButNotAnOutage(t *testing.T) {
	const workers = 100
	for took, want := range map[time.Duration]int32{time.Millisecond: 1, time.Minute: workers} {
		synctest.Test(t, func(t *testing.T) {
			var e emptyChecks
			var checks atomic.Int32
			var all sync.WaitGroup
			start := time.Now()
			for range workers {
				all.Go(func() {
					e.ensure(t.Context(), keySet{}, start.Add(-time.Second), func() {
						checks.Add(1)
						<-time.After(took)
						e.add(keySet{}, start)
					})
				})
			}
			all.Wait()
			if checks.Load() != want || time.Since(start) > took+yieldTimeout || len(e.running) > 0 {
				t.Errorf("%d checks of %v each took %v", checks.Load(), took, time.Since(start))
			}
		})
	}
}
