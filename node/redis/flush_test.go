package redis

import (
	"context"
	"testing"
	"time"
)

// stuckFlushes is a Backend whose flushes call a function.
type stuckFlushes struct {
	*fake
	flush func(context.Context)
}

func (b stuckFlushes) Conn() Conn { return stuckFlushConn{Conn: b.fake.Conn(), flush: b.flush} }

type stuckFlushConn struct {
	Conn
	flush func(context.Context)
}

func (c stuckFlushConn) Flush(ctx context.Context, _ uint8, _ bool) error {
	c.flush(ctx)
	return ctx.Err()
}

// If this fails, a flush deletes what its client writes after giving up.
func TestHangUpEndsAFlush(t *testing.T) {
	t.Parallel()
	begun, ended := make(chan struct{}), make(chan struct{})
	backend := stuckFlushes{newFake(), func(ctx context.Context) {
		close(begun)
		<-ctx.Done()
		close(ended)
	}}
	k := dial(t, serveFaulty(t, faultyBackend{fake: backend.fake}, func(c *Config) { c.Backend = backend }))
	k.send(frame("PING") + frame("FLUSHDB")) // the reply to PING meets the closed socket
	<-begun
	k.Close()
	select {
	case <-ended:
	case <-time.After(patience):
		t.Error("it still runs")
	}
}
