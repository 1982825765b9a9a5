//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// Values at their limits, under longer names than they were written with.
func TestWhateverWasStoredRestores(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	long := func(n int) string { return strings.Repeat("x", n) }
	src := emptyNode(t, 4, 1, 2)
	var reads []string
	for i, key := range []struct{ writes, read string }{
		{"XADD K 1 f " + long(4_000_000) + " g " + long(159_600), "XRANGE K - +"},
		{"XADD K 1 f " + long(250_000) + ";XADD K 2 f " + long(4_000_000) + " g " + long(159_600) + ";XADD K 3 f v", "XRANGE K - +"},
		{"XADD K 1" + strings.Repeat(" f v", 148_560), "XRANGE K - +"},
		{"XADD K 1 f v;XGROUP CREATE K " + long(1000) + " 0;XREADGROUP GROUP " + long(1000) + " " + long(1000) + " STREAMS K >;XDEL K 1", "XINFO GROUPS K"},
		{"HSET K a " + long(250_000) + " " + long(1_000_000) + " " + long(4_000_000), "HGETALL K"},
		{"RPUSH K " + long(250_000) + "  " + long(4_000_000), "LRANGE K 0 -1"},
		{"SADD K  " + long(1_000_000), "SMEMBERS K"},
		{"ZADD K inf " + long(1_000_000) + " -inf  5e-324 m", "ZRANGE K 0 -1 WITHSCORES"},
		{"SET K " + long(1_000_000) + " PXAT 9223372036854775807", "PEXPIRETIME K"},
		{"SET K a;SETRANGE K 67108863 z;PEXPIREAT K 9223372036854775807", "BITCOUNT K"},
	} {
		for _, size := range []int{200, kv.MaxKey} {
			name := fmt.Sprint(i) + long(size-1)
			repliesTo(t, src, append(strings.Split(key.writes, ";"), "RENAME K "+name)...)
			reads = append(reads, strings.Replace(key.read, " K", " "+name, 1))
		}
	}
	dir := filepath.Join(t.TempDir(), "backup")
	wantBackup(t, src, 0, "", "create", dir)

	dst := emptyNode(t, 16, 1, 2)
	wantBackup(t, dst, 0, "", "restore", dir)
	wantSameReplies(t, src, dst, reads...)
	wantBackup(t, dst, 0, "replaced: 20)", "restore", dir, "--match", "*", "--replace")
	wantSameReplies(t, src, dst, reads...)
}
