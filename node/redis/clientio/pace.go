package clientio

import (
	"sync"
	"time"

	"shardkv/internal/resp"
)

// Pace keeps the replies that are in memory together near BatchReplies, judged by the last
// ones. Its unit is the value: a command weighs as many as its reply may hold.
type Pace struct {
	conn  *Conn
	most  int   // values that may be asked for together
	large int64 // bytes of the last replies, if they were large
}

// Most returns how many values the next commands may ask for together.
func (p *Pace) Most() int { return p.most }

// Large says that the last replies were large, so that Hold should precede the next.
func (p *Pace) Large() bool { return p.large > 0 }

// Record notes the number, weight and bytes of the last replies. Small ones say little of
// what comes, so Most grows by batchGrowth at a time; it shrinks for large ones only.
func (p *Pace) Record(commands, values int, bytes int64) {
	if p.large = 0; bytes >= int64(commands)*LargeReply {
		p.large = bytes
	}
	if values > 0 {
		fit := int64(values) * BatchReplies / max(bytes, 1)
		p.most = int(min(max(fit, 1), max(int64(p.most), int64(values)*batchGrowth), resp.BatchCommands))
	}
}

// Hold keeps commands back while their client leaves large replies unread: to make
// more, and to have them come from other nodes, is what others would wait for. It goes on
// all the same, but slowly, and at full speed for a client that must finish sending its
// pipeline before it reads. An error says that the client is gone.
func (p *Pace) Hold() error {
	c := p.conn
	if err := c.Writer.Flush(); err != nil {
		return err
	}
	ready, err := c.output.awaitRead(unreadLarge, aheadGrace)
	if !ready && err == nil {
		_, err = c.output.awaitRead(unreadLarge, c.pool.ahead.take(p.large))
	}
	return err
}

// turns spaces out what all connections together do ahead of their clients.
type turns struct {
	mu   sync.Mutex
	free time.Time // when the next one may begin
}

// take returns how long the caller waits for its turn, for so many bytes.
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
