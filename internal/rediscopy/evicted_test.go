//go:build redis

package rediscopy

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestEvictionDuringACopyAgainstRedis(t *testing.T) {
	t.Parallel()
	node, to := startShardkv(t, false)
	if _, stderr, status := node.CLI(bound, "cache", "set", "1", "--size", "64MiB"); status != 0 {
		t.Fatal(stderr)
	}
	c := newCopier(t.Context(), dial(t, startRedis(t), 1).server, dial(t, to, 1).server, 1)
	defer c.close()
	run(t, c.src, "acl setuser default -dump")
	hook := new(afterPush)
	c.dst.AddHook(hook)
	for name, add := range map[string]string{
		"hash": "hset hash f%d v", "set": "sadd set m%d", "zset": "zadd zset 1 m%d", "list": "rpush list element%d", "stream": "xadd stream %d f v",
	} {
		run(t, c.src, numbered(2*maxPageSize+1, add)...)
		hook.then = func(redis.Cmder) { c.dst.Del(t.Context(), name) }
		check(t, c.copyBatch(t.Context(), []string{name})[0].err)
		if left := run(t, c.dst, lengthReads[name]+" "+name); left != int64(0) {
			t.Errorf("%d elements of the %s are left", left, name)
		}
		check(t, c.copyBatch(t.Context(), []string{name})[0].err)
		wantEqual(t, c.src, c.dst, name)
	}
}

func TestExpiredFieldsAreNoEviction(t *testing.T) {
	written := tally{expiring: map[int64]int64{}}
	now := time.Now()
	written.add(4, []int64{noExpiry, now.Add(time.Hour).UnixMilli(), now.UnixMilli(), noField})
	if left := written.left(); left != 2 {
		t.Errorf("%d fields are left, want 2", left)
	}
}
