//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"

	"shardkv/internal/tooling/harness"
)

// counting returns a text without spaces in which no two pages are alike.
func counting(size int) string {
	var b []byte
	for len(b) < size {
		b = fmt.Appendf(b, "%d,", len(b))
	}
	return string(b[:size])
}

// writeEveryFeature stores every type in 16 databases, and each form that a large, expiring or related key can take.
// It returns the commands that read it all.
func writeEveryFeature(t *testing.T, n *harness.Node) (reads []string) {
	repliesTo(t, n, "SELECT 254", "SET flushed v", "FLUSHDB")
	reads = writeAllTypes(t, n)
	var pairs, fields []byte
	for i := range 500 {
		pairs = fmt.Appendf(pairs, " f%d %[1]d", i)
		fields = fmt.Appendf(fields, " f%d", i)
	}
	writes := []string{
		"SELECT 1",
		"HSETEX timed EX 9000 FIELDS 500" + string(pairs), "HEXPIRE timed 8000 FIELDS 2 f7 f400", "HSET timed lasting v",
		"SET paged " + counting(1_200_000), "SETRANGE paged 4090 across-two-pages", "RPUSH long short " + counting(1_200_000),
		"FUNCTION LOAD #!lua\tname=kept\nredis.register_function('length',function(keys)return(redis.call('STRLEN',keys[1]))end)",
	}
	reads = append(reads, "SELECT 1", "HGETALL timed", "HPEXPIRETIME timed FIELDS 500"+string(fields), "GET paged", "LRANGE long 0 -1", "FCALL length 1 paged")
	for _, key := range slices.Concat(queueKeys("bull:mail"), queueKeys("rq:job"), queueKeys("dramatiq:default")) {
		writes = append(writes, "SET "+key+" job")
		reads = append(reads, "GET "+key)
	}
	for i := range 64 { // Every group gets blocks that compress.
		writes = append(writes, fmt.Sprintf("SET text%d %s", i, counting(10_000+i)))
		reads = append(reads, fmt.Sprint("GET text", i))
	}
	repliesTo(t, n, writes...)
	reads = append(reads, "DBSIZE")
	for _, db := range []string{"16", "254"} {
		repliesTo(t, n, "SELECT "+db, "HSETEX h NX EX 9000 FIELDS 1 f "+db, "XADD s 1 f v", "XADD s 2 f v", "XADD s 3 f v",
			"XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "XACKDEL s g ACKED IDS 1 1", "XDELEX s DELREF IDS 1 2")
		reads = append(reads, "SELECT "+db, "HGETALL h", "HPEXPIRETIME h FIELDS 1 f", "XRANGE s - +", "XPENDING s g", "DBSIZE")
	}
	return reads
}
