package consistency

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/pins"
	"shardkv/store"
)

// If this fails, a pin that nobody comes for keeps disk space for long, or verify loses those
// of all replicas by waiting for one that is silent.
func TestPinWaitsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := store.Open(store.Config{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}()
		var p pins.Table[string, pinnedView]
		defer p.Close()
		for wait, want := range map[time.Duration]bool{PinWait + time.Second: true, 30 * time.Second: false} {
			p.Add("pin", pinnedView{View: s.Hold()}, pinLimits)
			<-time.After(wait)
			pinned, there := p.Take("pin")
			if there {
				pinned.View.Close()
			}
			if there != want {
				t.Errorf("there after %v: %v", wait, there)
			}
		}
	})
}
