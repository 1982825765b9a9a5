package wave

import (
	"testing"

	"shardkv/internal/shard"
)

func TestWavesWaitOnlyWhileProcessorsAreShort(t *testing.T) {
	for _, test := range []struct {
		name      string
		clients   int
		roundTrip int64
		delays    []int64 // by group
		waits     bool
	}{
		{"all calls queue", 50, 100, []int64{2000, 3000, 2000}, true},
		{"one client", 1, 100, []int64{2000, 3000, 2000}, false},
		{"a long way with jitter", 50, 2000, []int64{1000, 1500, 1000}, false},
		{"some groups are slow", 50, 100, []int64{50, 300_000, 300_000}, false},
		{"the only other group is slow", 50, 100, []int64{300_000}, false},
	} {
		var p Pacer
		var now int64
		for i := range int64(100) {
			now += 5000
			for gid, delay := range test.delays {
				p.Observe(shard.GID(gid), test.roundTrip+min(i, 1)*delay, now)
			}
			p.Depart(test.clients, now)
		}
		if waits := p.Awaited() > 0 && p.Due() > now; waits != test.waits {
			t.Errorf("%s: the next wave waits %d µs for %d clients", test.name, p.Due()-now, p.Awaited())
		}
		for range 8 {
			p.Depart(1, p.Due())
		}
		if p.Awaited() > 0 {
			t.Errorf("%s: the last client still waits for %d others", test.name, p.Awaited())
		}
	}
}
