package router

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/node/peers/rpc"
	"shardkv/node/router/reads"
)

// namedHot takes the keys with "hot" in their name for hot.
type namedHot struct{ keys, commands int }

func (n *namedHot) Record(_ shard.ID, _ uint8, key []byte, write bool) bool {
	n.keys++
	return !write && strings.Contains(string(key), "hot")
}

func (n *namedHot) Observe(commands int, _ time.Duration) { n.commands += commands }

func TestHotReadsUseTheLocalReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, w, seen := newFake(), &ways{}, &namedHot{}
		f.hosts[2], f.age = true, time.Nanosecond
		r := open(t, f, func(c *Config) { w.hook(c); allowStale(c); c.Traffic = seen })
		defer end(t, r)
		c, hot := r.Conn(), key(1, "hot")
		expect(t, do(t, c, "SET "+hot+" 1", "GET "+hot), "OK", "1")
		expect(t, do(t, r.Conn(), "GET "+hot), "1")
		expect(t, do(t, c, "GET "+key(1, "cold")), "nil")
		if want := [reads.WayLabels]int{reads.AtFollower: 1, reads.Forwarded: 2}; w.reads != want || *seen != (namedHot{4, 4}) {
			t.Fatalf("ways %v, want %v; counted %+v", w.reads, want, *seen)
		}
	})
}

func TestHotReadsOfAGatewayUseAllReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.replicas = []string{f.leaders[2], "x", "y"}
		r := open(t, f, func(c *Config) { c.Traffic = &namedHot{} })
		defer end(t, r)
		c := r.Conn()
		read := func(name string) {
			for range 6 {
				expect(t, do(t, c, "GET "+key(1, name)), "nil")
			}
		}
		read("cold")
		read("hot")
		f.onReplica = func(context.Context, string, []group.Read) error { return rpc.ErrBehind }
		read("hot")
		if slices.Sort(f.asked); !slices.Equal(f.asked, []string{"x", "x", "y", "y"}) || f.reads != 14 {
			t.Fatalf("followers answered %v and the leader %d reads", f.asked, f.reads)
		}
	})
}
