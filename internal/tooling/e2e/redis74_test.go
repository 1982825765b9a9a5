//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"testing"
)

func TestRedis74(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	awaitReplyWith(t, a, "redis_version:7.4.0", "INFO", "server")
	awaitReplyWith(t, a, "version 7.4.0", "HELLO")
	s := openSession(t, b)
	s.want("BITCOUNT none 0", "-ERR syntax").want("BITPOS none 1 x", "-ERR value is not").want("BITCOUNT none 0 1", ":0")
	s.want(`EVAL "return redis.call('bitcount', 'none', 0)" 0`, "-ERR syntax")

	repliesTo(t, a, "XADD s 1 f v", "XGROUP CREATE s g $ ENTRIESREAD 9")
	awaitReplyWith(t, a, "entries-read 1 lag 0", "XINFO", "GROUPS", "s")

	s.want("CLIENT KILL MAXAGE 0", "-ERR maxage").want("CLIENT KILL MAXAGE 9223372036854775807", ":0")
	awaitReplyWith(t, a, "1", "CLIENT", "KILL", "MAXAGE", "1", "ADDR", s.conn.(net.Conn).LocalAddr().String())
	s.wantClosed()
}

func TestSentinelAnswersMonitors(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	awaitReplyWith(t, a, "OK 3 usable Sentinels", "SENTINEL", "CKQUORUM", "mymaster")
	awaitReplyWith(t, a, fmt.Sprint("runid ", do(t, b, "SENTINEL", "MYID")), "SENTINEL", "SENTINELS", "mymaster")
	awaitReplyWith(t, a, "down-after-milliseconds 2000", "SENTINEL", "MASTER", "mymaster")
}
