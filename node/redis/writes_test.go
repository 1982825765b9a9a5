package redis

import (
	"fmt"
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
		{"EVAL redis.call('del','k') 0"},
		{"EVAL redis.call('flushdb') 0"},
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

// If this fails, an import with patterns overwrites a client's key, or stops for a key that it leaves out.
func TestInfoCountsTheWritesToWatchedKeys(t *testing.T) {
	s := serve(t, nil, func(c *Config) { c.Backend = directBackend{newFake()} })
	importer, other := dial(t, s), dial(t, s)
	importer.matches("CLIENT SETNAME shardkv-import-a", "OK")
	counts := func() string {
		_, lines, _ := strings.Cut(importer.ask("INFO", "writes", "match:user:*", "exclude:*:tmp"), "writes_db")
		return lines
	}
	other.matches("SET earlier v", "OK")
	if counts() == "" {
		t.Error("a write before the first INFO was not counted")
	}
	for _, lines := range []string{
		"SET %s v",
		"MSET other v %s v",
		"EVAL redis.call('del',ARGV[1]) 0 %s",
		"MULTI;SET %s v;EXEC",
		"MOVE %s 3",
	} {
		for key, want := range map[string]bool{"user:1": true, "user:tmp": false, "session:1": false} {
			before := counts()
			for line := range strings.SplitSeq(fmt.Sprintf(lines, key), ";") {
				other.ask(strings.Fields(line)...)
			}
			importer.matches("SET user:1 v", "OK")
			if counted := counts() != before; counted != want {
				t.Errorf("%q with %s: counted is %v", lines, key, counted)
			}
		}
	}

	before := counts()
	other.matches("SET user:1 v", "OK")
	for i := range 8 { // These push the watch out.
		other.matches(fmt.Sprint("CLIENT SETNAME shardkv-import-", i), "OK")
		other.ask("INFO", "writes", "match:x")
	}
	if counts() == before {
		t.Error("a write was forgotten with its watch")
	}
}
