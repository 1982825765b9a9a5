//go:build redis

package node

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The scenario's replies are those of Redis 7.2; -rewrite records them.
func TestScenarioOnRedis(t *testing.T) {
	dir := t.TempDir()
	socket := filepath.Join(dir, "s")
	cmd := exec.CommandContext(t.Context(), cmp.Or(os.Getenv("SHARDKV_REDIS_SERVER"), "redis-server"), "--port", "0", "--unixsocket", socket, "--dir", dir)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; set SHARDKV_REDIS_SERVER to the path of a redis-server 7.2", err)
	}
	t.Cleanup(func() { cmd.Wait() })
	ask := lineClient(t, socket)
	await(t, "redis-server", func() bool { return ask("PING") == "PONG" })
	replayTransactions(t, ask)
}
