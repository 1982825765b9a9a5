package introspect

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestUnservedSlotsAreSharedButNotCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rounds atomic.Int32
		s := &Node{config: Config{UnservedSlots: func() int {
			<-time.After(time.Second)
			return int(rounds.Add(1))
		}}}
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { s.unservedSlots() })
		}
		wg.Wait()
		if got := s.unservedSlots(); got != 2 {
			t.Errorf("after 100 concurrent calls the next one got round %d, want 2", got)
		}
	})
}
