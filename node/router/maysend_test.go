package router

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/shard"
)

// If this fails, a node that was away sends the writes that were under way before it knows whether it was replaced.
func TestMaySendHoldsBackAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		opens := time.Now().Add(time.Second)
		r := open(t, f, func(c *Config) {
			c.MaySend = func(gid shard.GID) bool { return gid == 1 || time.Now().After(opens) }
		})
		defer end(t, r)
		expect(t, do(t, r.Conn(), "SET "+key(1, "k")+" v", "SET "+key(2, "k")+" v"), "OK", "OK")
		for _, a := range f.calls() {
			if a.at.After(opens) != (a.gid == 2) {
				t.Errorf("group %d got a message %v after the gate opened", a.gid, a.at.Sub(opens))
			}
		}
	})
}
