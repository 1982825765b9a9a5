package redis

import (
	"testing"

	"shardkv/internal/kv"
)

// If this fails, a restore succeeds although a client has deleted what it had loaded.
func TestWritesWithoutKeysDuringARestore(t *testing.T) {
	k := dialDirect(t, func(c *Config) {
		c.Restoring = func(cmd kv.Command) *kv.Key {
			if len(cmd.Args) > 0 {
				return nil
			}
			return &kv.Key{Name: "marker"}
		}
	})
	k.matches("SET k v", "OK")
	k.matches("FLUSHDB", "-LOADING")
	k.matches("FUNCTION FLUSH", "-LOADING")
	expectPart(t, k.ask("EVAL", "redis.pcall('FLUSHDB')", "0"), "LOADING")
	for _, line := range []string{"FLUSHDB", "FUNCTION FLUSH"} {
		k.matches("MULTI", "OK")
		k.matches(line, "QUEUED")
		k.matches("EXEC", "-LOADING")
	}
	k.matches("GET k", "v")
}
