package reads

import (
	"testing"
	"testing/synctest"
	"time"
)

// While waves are paced, 40 clients get stuck on a group. Ten others send further reads of their pipelines.
func TestWavesDoNotWaitForStuckClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWaves()
		for i := range int64(100) {
			w.pacer.Observe(1, min(i, 1)*5000, w.now())
			w.pacer.Observe(2, min(i, 1)*5000, w.now())
		}
		for range 40 {
			w.enter(new(Client))
		}
		others := make([]Client, 10)
		var waited time.Duration
		for range 10 {
			for i := range others {
				w.enter(&others[i])
			}
			start := time.Now()
			w.take(nil)
			waited = time.Since(start)
		}
		if waited > 0 || !w.paced.Load() {
			t.Errorf("the tenth wave waited %v, and pacing is %v", waited, w.paced.Load())
		}
	})
}
