package redis

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/version"
)

func TestVersion1ExecutesNothingInMulti(t *testing.T) {
	for end, reply := range map[string]string{"EXEC": "-EXECABORT ", "DISCARD": "OK", "RESET": "RESET", "QUIT": "OK"} {
		steps := [][2]string{
			{"INCR balance", ":1"}, {"WATCH balance", "-ERR "}, {"multi", "OK"},
			{"INCR balance", "-ERR MULTI needs cluster version 2"}, {"CLIENT SETNAME x", "-ERR MULTI needs cluster version 2"}, {"MULTI", "-ERR "},
			{"NOSUCH", "-ERR unknown"}, {"DISCARD x", "-ERR wrong number"}, {"DEL balance", "-ERR MULTI needs cluster version 2"},
			{end, reply},
		}
		if end != "QUIT" {
			steps = append(steps, [][2]string{{"GET balance", "1"}, {"CLIENT GETNAME", "_"}, {"EXEC", "-ERR EXEC without MULTI"}}...)
		}
		for _, depth := range []int{1, 4, len(steps)} {
			s := serve(t, newFake(), nil)
			k := dial(t, s)
			for pipeline := range slices.Chunk(steps, depth) {
				lines := ""
				for _, step := range pipeline {
					lines += step[0] + "\r\n"
				}
				k.send(lines)
				for _, step := range pipeline {
					if got := k.next(); !strings.HasPrefix(got, step[1]) {
						t.Errorf("%s, pipelines of %d: %s got %q, want %q", end, depth, step[0], got, step[1])
					}
				}
			}
			if got := dial(t, s).ask("GET", "balance"); got != "1" {
				t.Errorf("%s, pipelines of %d: the balance is %s", end, depth, got)
			}
		}
	}
}

func TestPoolSurvivesATransaction(t *testing.T) {
	ctx := t.Context()
	c := goredis.NewClient(&goredis.Options{Addr: serve(t, newFake(), nil).Addr().String(), PoolSize: 1})
	defer c.Close()
	incr := func(p goredis.Pipeliner) error { return p.Incr(ctx, "n").Err() }
	if _, err := c.TxPipelined(ctx, incr); err == nil || !strings.Contains(err.Error(), "upgrade finalize") {
		t.Errorf("transaction: %v", err)
	}
	if c.Watch(ctx, func(tx *goredis.Tx) error { _, err := tx.TxPipelined(ctx, incr); return err }, "n") == nil {
		t.Error("WATCH succeeded")
	}
	if n, err := c.Incr(ctx, "n").Result(); n != 1 || err != nil {
		t.Errorf("afterwards: %d, %v", n, err)
	}
}

// If this fails, a node that has just been wiped tells its clients to upgrade the cluster.
func TestVersionIsUnknownBeforeJoining(t *testing.T) {
	k := dial(t, serve(t, newFake(), func(c *Config) { c.Joined = func() bool { return false } }))
	k.pipe("DEL" + strings.Repeat(" k", 20_000))
	k.replies("-TRYAGAIN")
	k.pipe("XADD s * f v;SELECT 1;PING;MULTI;INCR a")
	k.replies("-TRYAGAIN", "-TRYAGAIN", "PONG", "OK", "-TRYAGAIN")
}

// Clients look at the reply to EXEC, and take -EXECABORT as final.
func TestExecBeforeJoiningCanBeRetried(t *testing.T) {
	var joined atomic.Bool
	k := dial(t, serve(t, newFake(), func(c *Config) {
		c.Joined = joined.Load
		c.ClusterVersion = func() version.Cluster {
			if joined.Load() {
				return version.Latest
			}
			return version.V1
		}
	}))
	k.pipe("MULTI;INCR a;EXEC;MULTI;EXEC")
	k.replies("OK", "-TRYAGAIN", "-TRYAGAIN", "OK", "-TRYAGAIN")
	k.pipe("MULTI;NOSUCH;INCR a;EXEC")
	k.replies("OK", "-ERR", "-TRYAGAIN", "-EXECABORT")

	k.pipe("MULTI;INCR a")
	k.replies("OK", "-TRYAGAIN")
	joined.Store(true)
	k.pipe("INCR a;EXEC;GET a")
	k.replies("QUEUED", "-TRYAGAIN", "_")
}
