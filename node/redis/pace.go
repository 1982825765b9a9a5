package redis

import (
	"sync"
	"time"

	"shardkv/internal/resp"
)

// pace keeps the replies of the next commands, which are in memory together, near
// batchReplies, judged by the last ones: their number, weight and bytes. Small ones say little
// of what comes, so their number grows by batchGrowth at a time; it shrinks for large ones only.
func (c *conn) pace(commands, values int, bytes int64) {
	if c.large = 0; bytes >= int64(commands)*largeReply {
		c.large = bytes
	}
	if values > 0 {
		fit := int64(values) * batchReplies / max(bytes, 1)
		c.most = int(min(max(fit, 1), max(int64(c.most), int64(values)*batchGrowth), resp.BatchCommands))
	}
}

// hold keeps commands back while their client leaves large replies unread: to make
// more, and to have them come from other nodes, is what others would wait for. Many
// clients write a whole pipeline before they read, so it goes on all the same, but
// slowly. An error says that the client is gone.
func (c *conn) hold() error {
	if err := c.writer.Flush(); err != nil {
		return err
	}
	read, err := c.output.awaitRead(unreadLarge, aheadGrace)
	if !read && err == nil {
		_, err = c.output.awaitRead(unreadLarge, c.server.ahead.take(c.large))
	}
	return err
}

// turns spaces out what all connections together do ahead of their clients.
type turns struct {
	mu   sync.Mutex
	free time.Time // when the next one may begin
}

// take returns how long the caller waits for its turn, for so many bytes: never as
// long as would cut its client off.
func (t *turns) take(bytes int64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.free.Before(now) {
		t.free = now
	}
	free := t.free.Add(time.Duration(bytes) * time.Second / aheadRate)
	if free.Sub(now) > aheadMost {
		return aheadMost
	}
	t.free = free
	return free.Sub(now)
}
