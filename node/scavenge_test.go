package node

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
)

// A burst leaves memory behind that nobody gives back; a busy node must not
// collect again and again.
func TestGiveBack(t *testing.T) {
	for _, c := range []struct {
		allocated, slack uint64
		want             bool
	}{
		{idleAllocs - 1, minSlack + 1, true},
		{idleAllocs, minSlack + 1, false},
		{0, minSlack, false},
	} {
		if before := (heap{allocated: 1 << 40}); (heap{before.allocated + c.allocated, c.slack}).shouldScavenge(before) != c.want {
			t.Errorf("%+v: calm %v", c, !c.want)
		}
	}
	burst := make([][]byte, 256)
	for i := range burst {
		burst[i] = make([]byte, 1<<20)
	}
	runtime.GC()
	full := readHeap()
	runtime.KeepAlive(burst)
	burst = nil
	runtime.GC()
	if got := readHeap(); got.slack < full.slack+200<<20 {
		t.Fatalf("slack %d MiB, before 256 MiB were let go %d", got.slack>>20, full.slack>>20)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*scavengeInterval)
		defer cancel()
		giveBack(ctx)
	})
	if got := readHeap(); got.slack > minSlack {
		t.Errorf("%d MiB are held after a while of calm", got.slack>>20)
	}
}
