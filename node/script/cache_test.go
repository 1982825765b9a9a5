package script

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/calltest"
)

func flood(c *Cache) {
	for i := range cacheBytes / entryBytes {
		c.Compile(fmt.Appendf(nil, "return %d", i))
	}
}

func TestEvalDoesNotEvictALoadedScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(calltest.Network)
		start := func(node string, peers ...string) *Cache {
			return NewCache(net.Port(node), func() []string { return peers })
		}
		a, b, late := start("a", "b"), start("b"), start("late", "b")
		loaded, _ := a.Load(t.Context(), []byte("#!lua flags=no-writes\nreturn -7"))
		flood(a)
		flood(b)
		evaluated, _ := b.Compile([]byte("return -8"))
		if late.Find(t.Context(), loaded.SHA) == nil || late.Find(t.Context(), evaluated.SHA) == nil {
			t.Fatal("a script was not fetched")
		}
		flood(late)
		if kept := late.findHere(loaded.SHA) != nil; !kept || late.findHere(evaluated.SHA) != nil {
			t.Errorf("the wrong fetched scripts are kept; the loaded one: %v", kept)
		}
		for _, c := range []*Cache{a, b} {
			s := c.findHere(loaded.SHA)
			if s == nil {
				t.Fatal("the script was evicted")
			}
			if r, err := s.Run(t.Context(), Input{Timeout: time.Minute}); r.Int != -7 || !s.NoWrites {
				t.Error(r, err, s.Flags)
			}
		}
		a.Flush(t.Context())
		if a.Find(t.Context(), loaded.SHA) != nil {
			t.Error("the script has outlasted a flush")
		}
	})
}

func TestLoadedScriptsAreBounded(t *testing.T) {
	var c Cache
	padding := strings.Repeat("x", 256<<10)
	used, _ := c.Load(t.Context(), []byte("return 1"))
	unused, _ := c.Load(t.Context(), []byte("return 2"))
	for i := range loadedBytes / len(padding) {
		c.Load(t.Context(), fmt.Appendf(nil, "--%d%s", i, padding))
		c.Find(t.Context(), used.SHA)
	}
	flood(&c)
	if c.Find(t.Context(), used.SHA) == nil || c.Find(t.Context(), unused.SHA) != nil {
		t.Error("the unused script alone should be gone")
	}
}
