package consistency

import (
	"testing"
	"testing/synctest"
	"time"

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
		var p Pins
		defer p.Close()
		for wait, want := range map[time.Duration]bool{PinWait + time.Second: true, 30 * time.Second: false} {
			p.Add("pin", &Pin{View: s.Hold()})
			<-time.After(wait)
			pinned := p.Take("pin")
			if pinned != nil {
				pinned.View.Close()
			}
			if there := pinned != nil; there != want {
				t.Errorf("there after %v: %v", wait, there)
			}
		}
	})
}
