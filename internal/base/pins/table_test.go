package pins

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type view struct{ closed atomic.Int32 }

func (v *view) Close() { v.closed.Add(1) }

func TestEachPinIsClosedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table[string, *view]
		views := map[string]*view{"idle": {}, "renewed": {}, "taken": {}, "removed": {}}
		for key, v := range views {
			table.Add(key, v, Limits[string]{Idle: time.Minute, Max: 4})
		}
		wantClosed := func(want map[string]int32) {
			t.Helper()
			for key, v := range views {
				if n := v.closed.Load(); n != want[key] {
					t.Errorf("%s was closed %d times, want %d", key, n, want[key])
				}
			}
		}
		table.Take("taken")
		table.Remove("removed")
		wantClosed(map[string]int32{"removed": 1})
		for range 3 {
			<-time.After(50 * time.Second)
			table.Renew("renewed")
		}
		wantClosed(map[string]int32{"removed": 1, "idle": 1})
		table.Close()
		wantClosed(map[string]int32{"removed": 1, "idle": 1, "renewed": 1})
		<-time.After(time.Hour)
		wantClosed(map[string]int32{"removed": 1, "idle": 1, "renewed": 1})
	})
}

func TestRefusedPinIsClosed(t *testing.T) {
	var table Table[int, *view]
	add := func(key int, want bool) {
		t.Helper()
		v := new(view)
		sameParity := func(other int) bool { return other%2 == key%2 }
		added := table.Add(key, v, Limits[int]{Idle: time.Hour, Max: 2, Counts: sameParity})
		if added != want || (v.closed.Load() == 0) != want {
			t.Errorf("pin %d: added %v, closed %d times", key, added, v.closed.Load())
		}
	}
	add(1, true)
	add(1, false)
	add(3, true)
	add(5, false)
	add(2, true)
	table.Close()
	add(4, false)
}
