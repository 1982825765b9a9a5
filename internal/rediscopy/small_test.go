//go:build redis

package rediscopy

import (
	"errors"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
)

func TestSmallCollectionsAgainstRedis(t *testing.T) {
	t.Parallel()
	from := startRedis(t)
	_, to := startShardkv(t, false)
	src, dst := dial(t, from, 0), dial(t, to, 0)
	var names []string
	for _, format := range []string{"hash%d", "set%d", "zset%d", "list%d"} {
		names = append(names, numbered(20, format)...)
	}
	run(t, src, slices.Concat(numbered(20, "hset hash%d b 1 a %[1]d"), numbered(20, "sadd set%d b a %[1]d"),
		numbered(20, "zadd zset%d 1e23 b 0.%[1]d a -inf c"), numbered(20, "rpush list%d b a %[1]d"), numbered(10, "expire list%d 1000"))...)
	run(t, dst, "hset hash1 old 1", "expire hash1 1000", "set list1 old")
	countWrites := func() (n int64) {
		p, err := readPrimary(t.Context(), dst)
		check(t, err)
		writes, err := dst.writeCommands(t.Context(), p.commandsSince(primary{}))
		check(t, err)
		for _, name := range writes {
			n += p.calls(name)
		}
		return n
	}
	writes := countWrites()
	before, err := readPrimary(t.Context(), src)
	check(t, err)
	if r, skips, err := importAll(t.Context(), from, to); err != nil || len(skips) > 0 || r.Copied != int64(len(names)) {
		t.Fatal(r, skips, err)
	}
	if n := countWrites() - writes; n != int64(len(names)) {
		t.Errorf("%d writes for %d keys", n, len(names))
	}
	wantNoDifference(t, from, to)
	run(t, src, "acl setuser default -dump")
	run(t, dst, "hset hash1 old 1", "expire hash1 1000", "set list1 old")
	_, _, err = importAll(t.Context(), from, to)
	check(t, err)
	after, err := readPrimary(t.Context(), src)
	check(t, err)
	if after.ran(before, "hscan", "sscan", "zscan", "llen") {
		t.Errorf("some were read in pages: the source ran %q", after.commandsSince(before))
	}
	wantEqual(t, src, dst, names...)

	changes := []string{"hset hash1 a x", "hset hash2 c 1", "srem set1 a", "zincrby zset1 0.001 a", "lmove list1 list1 left right"}
	run(t, dst, changes...)
	if found := differences(t, from, to); len(found) != len(changes) {
		t.Errorf("got %q", found)
	}
}

func TestDisturbedSmallCopyAgainstRedis(t *testing.T) {
	t.Parallel()
	c, hook := startCopier(t), new(afterPush)
	c.dst.AddHook(hook)
	run(t, c.src, "rpush list a b", "expire list 1000", "acl setuser default -dump")
	for name, fault := range map[string]func(redis.Cmder){
		"reply lost": func(push redis.Cmder) { push.SetErr(errors.New("lost")) },
		"resent":     func(push redis.Cmder) { push.(*redis.Cmd).SetVal(c.dst.Do(t.Context(), push.Args()...).Val()) },
	} {
		hook.then = fault
		if err := c.copyBatch(t.Context(), []string{"list"})[0].err; err != nil || hook.then != nil {
			t.Errorf("%s: got %v", name, err)
		}
		wantEqual(t, c.src, c.dst, "list")
	}
}

// MEMORY USAGE samples a few elements, so a large collection may pass for a small one.
func TestMisjudgedSizeAgainstRedis(t *testing.T) {
	t.Parallel()
	c := startCopier(t)
	run(t, c.src, append(numbered(8, "hset large %d "+largest), "hset small f v")...)
	keys := []*key{{name: "large", kind: "hash"}, {name: "small", kind: "hash"}}
	if rest := c.copySmall(t.Context(), keys); !slices.Contains(rest, keys[0]) || run(t, c.dst, "exists large") != int64(0) {
		t.Errorf("%d keys were given back", len(rest))
	}
	if rest := c.compareSmall(t.Context(), keys); !slices.Contains(rest, keys[0]) {
		t.Errorf("%d keys were given back", len(rest))
	}
}
