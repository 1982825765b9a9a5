package redis

import (
	"strings"
	"testing"
)

// If this fails, an import overwrites the keys of clients that have moved in.
func TestInfoCountsTheWritesOfOthers(t *testing.T) {
	s := serve(t, nil, func(c *Config) { c.Backend = directBackend{newFake()} })
	importer, other := dial(t, s), dial(t, s)
	importer.matches("CLIENT SETNAME shardkv-import-a", "OK")
	counts := func() string {
		_, lines, _ := strings.Cut(importer.ask("INFO", "writes"), "writes_db")
		return lines
	}
	importer.matches("SET k v", "OK")
	importer.matches("SET k w", "OK")
	other.ask("GET", "k")
	if got := counts(); got != "" {
		t.Fatalf("its own writes and a read count as %q", got)
	}
	for _, lines := range [][]string{
		{"SET k v"},
		{"EVAL return 0"},
		{"MULTI", "SET k v", "EXEC"},
		{"SELECT 3", "SET k v"},
		{"FLUSHDB"},
		{"FLUSHALL"},
		{"SELECT 0", "CLIENT SETNAME shardkv-import-b", "SET k v"},
	} {
		before := counts()
		for _, line := range lines {
			other.ask(strings.Fields(line)...)
		}
		if importer.ask("SET", "k", "v"); counts() == before {
			t.Errorf("%q was not counted", lines)
		}
	}
}
