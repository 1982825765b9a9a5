package node

import (
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// Some programs pass their data in KEYS.
func TestLongEntryOfKeysIsData(t *testing.T) {
	t.Parallel()
	ask := lineClient(t, twoGroups(t).cfg.Listen.Client)
	await(t, "the groups", func() bool { return ask("DBSIZE") == "0" })
	long := strings.Repeat("x", kv.MaxKey+1)
	store := "EVAL | return redis.call('append', KEYS[1], KEYS[2]) | 2 | key | " + long
	for _, c := range [][2]string{
		{store, "32769"},
		{"MULTI", "OK"}, {store, "QUEUED"}, {"EXEC", "[65538]"},
		{"EVAL | return #KEYS[1] | 1 | " + long, "32769"},
		{"EVAL | return redis.call('get', KEYS[1]) | 1 | " + long, "-ERR key exceeds maximum allowed size"},
	} {
		if got := ask(c[0]); !strings.HasPrefix(got, c[1]) {
			t.Errorf("%.60s: got %.100s, want %s", c[0], got, c[1])
		}
	}
}
