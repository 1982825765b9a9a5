package sstable

import (
	"testing"
	"testing/synctest"
	"time"
)

// If this fails, large writes to data in memory are all executed twice, first as dry runs.
func TestNeedlessPrefetchesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quietSamples.Store(0)
		runs := 0
		for range warmSamples / 2 {
			IfCold(func() {
				runs++
				<-time.After(100 * time.Millisecond)
			})
		}
		if runs == 0 || Cold() {
			t.Errorf("after %d prefetches, cold is %v", runs, Cold())
		}
	})
}
