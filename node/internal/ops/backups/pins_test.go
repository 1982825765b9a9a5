package backups

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type countedRows struct {
	pinnedRows
	closed atomic.Int32
}

func (r *countedRows) Close() { r.closed.Add(1) }

func TestPinsAreLimitedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Service
		var rows countedRows
		for cut := range uint64(maxPins + 1) {
			if err := s.addPin(pinID{cut, 1}, nil, &rows); (err != nil) != (cut == maxPins) {
				t.Fatalf("pin %d: %v", cut, err)
			}
		}
		for range 3 {
			<-time.After(pinIdle - time.Second)
			if _, ok := s.pins.Renew(pinID{0, 1}); !ok {
				t.Fatal("a renewed pin has expired")
			}
		}
		if n := rows.closed.Load(); n != maxPins {
			t.Fatalf("%d pins are closed, want all but the renewed one", n)
		}
	})
}
