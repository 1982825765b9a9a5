//go:build redis

package differential

import (
	"strconv"
	"testing"

	"shardkv/internal/tooling/harness"
)

// TestPacking compares collections around the real limit of packing with Redis.
// They pass through moves, a restart and a backup.
func TestPacking(t *testing.T) {
	t.Parallel()
	specs := append(harness.Three(1, 2), harness.Spec{Name: "gateway"})
	cluster := startTwoGroups(t, thisTree, longTimeout, specs)
	c := newComparison(t, "testdata/packing/sizes.txt", 2, envNumber(t, "SHARDKV_SEED", 0), cluster.connect(t, 2), listenAt(t, cluster.gateway))
	stage := func(name string) {
		passed := t.Run(name, func(t *testing.T) {
			c.t = t
			c.ours = cluster.connect(t, 2)
			c.ourEvents = listenAt(t, cluster.gateway)
			c.checkContents()
			cluster.keepMoving(t)
			c.run(400, tinyDepth, grammar.inAnyForm)
			c.growAndShrink()
			c.checkContents()
		})
		if !passed {
			t.FailNow()
		}
		check(t, cluster.run("verify"))
	}
	stage("written")

	for _, n := range cluster.Nodes {
		_, err := n.Stop()
		check(t, err)
		check(t, n.Start())
		cluster.awaitVoters(t)
	}
	stage("restarted")

	dir := t.TempDir()
	check(t, cluster.run("backup", "create", dir))
	cluster.connect(t, 2)(plain("FLUSHALL"))
	check(t, cluster.run("backup", "restore", dir))
	stage("restored")
}

// growAndShrink adds so many elements, and removes them again, that a collection is packed anew.
func (c *comparison) growAndShrink() {
	var words string
	for i := range 800 {
		words += " " + strconv.Itoa(i)
	}
	c.send("HSET hash kept 1", "HSET hash"+words, "HDEL hash"+words, "SADD set kept", "SADD set"+words, "SREM set"+words,
		"ZADD zset 1 kept", "ZADD zset"+words, "ZREM zset"+words, "RPUSH list kept"+words, "RPOP list 800")
	c.checkEvents()
}
