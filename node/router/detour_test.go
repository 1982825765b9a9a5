package router

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
)

// While a shard's new owner waits for it the old one serves it: commands go there,
// however long that takes, and only the first asks the owner.
func TestDetour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		k := key(1, "k")
		r := open(t, f, nil)
		defer end(t, r)
		c := r.Conn()
		f.leave(1, 1) // from group 2 to group 1
		for i := range 100 {
			n := strconv.Itoa(i + 1)
			expect(t, do(t, c, "APPEND "+k+" a", "STRLEN "+k), n, n)
			<-time.After(delivery.DetourFor / 10)
		}
		if n := f.sentTo(1); n != 1 {
			t.Errorf("the owner that does not serve yet was sent %d batches of 100", n)
		}
		if _, keys, err := r.Scan(t.Context(), nil, group.Walk{}, 1<<48, 10); err != nil || len(keys) != 1 {
			t.Errorf("scan of the shard: %q, %v", keys, err)
		}
		begin, pause := time.Now(), 300*time.Millisecond
		wait := later(pause, func() { f.arrive(1) })
		f.freeze(1)
		expect(t, do(t, c, "STRLEN "+k), "100")
		if d := time.Since(begin) - pause; d < 0 || d > delivery.LongestPause {
			t.Errorf("read %v after the shard had arrived", d)
		}
		wait()
	})
}

// A shard's new owner may have no leader, or be behind and send us in a circle: who
// still serves the shard is found all the same, and stays found.
func TestDetourWithoutTheOwner(t *testing.T) {
	for name, owner := range map[string]func(f *fake){
		"silent": func(f *fake) { f.leaders[4] = "" },
		"behind": func(f *fake) { f.leaders[4], f.names = "n4", map[shard.GID]shard.GID{4: 1, 1: 4} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				k := key(1, "k")
				r := open(t, f, nil)
				defer end(t, r)
				c := r.Conn()
				f.leave(1, 4) // from group 2
				f.change(func() { f.donors = []shard.GID{1, 2, 3}; owner(f) })
				begin := time.Now()
				for i := range 100 {
					n := strconv.Itoa(i + 1)
					expect(t, do(t, c, "APPEND "+k+" a", "STRLEN "+k), n, n)
					<-time.After(20 * time.Millisecond)
				}
				if d := time.Since(begin); d > 2200*time.Millisecond {
					t.Errorf("100 writes and reads took %v more than their pauses", d-2*time.Second)
				}
				if _, keys, err := r.Scan(t.Context(), nil, group.Walk{}, 1<<48, 10); err != nil || len(keys) != 1 {
					t.Errorf("scan of the shard: %q, %v", keys, err)
				}
				f.freeze(1)
				f.arrive(1)
				f.change(func() { f.leaders[4], f.names = "n4", nil })
				begin = time.Now()
				expect(t, do(t, c, "STRLEN "+k), "100")
				if d := time.Since(begin); d > 2*delivery.LongestPause {
					t.Errorf("read %v after the owner served", d)
				}
			})
		})
	}
}

// While other shards move, a shard of a group that is down is looked for at their donors.
// The reply must not blame the donor that was asked last.
func TestDeadOwnerIsNamedDuringOtherMoves(t *testing.T) {
	for _, line := range []string{"GET " + key(1, "k"), "INCR " + key(1, "k")} {
		for _, donors := range [][]shard.GID{{1}, {1, 3}, {1, 3, 4}, {1, 3, 4, 5}} {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				f.leaders = map[shard.GID]string{1: "n1", 3: "n3", 4: "n4", 5: "n5"}
				f.donors = donors
				r := open(t, f, nil)
				defer end(t, r)
				c := r.Conn()
				for range 5 {
					expect(t, do(t, c, line), "-CLUSTERDOWN group 2 has no leader that this node knows")
					c.EndPipeline()
				}
			})
		}
	}
}
