package router

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/peers/rpc"
	"shardkv/node/router/lanes"
)

// doAsync executes a command without sending it itself, and returns the reply as text.
func doAsync(t *testing.T, ctx context.Context, c *Conn, line string) []string {
	return []string{text(c.do(ctx, commands(t, line), lanes.Options{Async: true})[0])}
}

// If this fails, a write that its caller does not send itself, as in a flush, ends otherwise than one of Do, later, or never.
func TestAsyncWriteEndsAsDoDoes(t *testing.T) {
	for name, c := range map[string]struct {
		fate  fate
		ended func(*Router, context.CancelFunc) // after a second
		want  string
		takes time.Duration
	}{
		"answered":       {fate: fate{delay: time.Second}, want: "1", takes: time.Second},
		"in doubt":       {fate: fate{err: errBroken, hang: true}, want: "-TIMEOUT", takes: DefaultTimeout},
		"refused":        {fate: fate{err: rpc.ErrRefused}, want: "-TRYAGAIN", takes: DefaultTimeout},
		"caller gave up": {fate{err: errBroken, hang: true}, func(_ *Router, cancel context.CancelFunc) { cancel() }, "-TIMEOUT", time.Second},
		"router closed":  {fate{err: errBroken, hang: true}, func(r *Router, _ context.CancelFunc) { r.Close() }, "-TIMEOUT", time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				f.fate = func(int, attempt) fate { return c.fate }
				r := open(t, f, nil)
				defer end(t, r)
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				if c.ended != nil {
					time.AfterFunc(time.Second, func() { c.ended(r, cancel) })
				}
				begin := time.Now()
				expect(t, doAsync(t, ctx, r.Conn(), "INCR "+key(1, "k")), c.want)
				if took := time.Since(begin); took != c.takes {
					t.Errorf("took %v, want %v", took, c.takes)
				}
			})
		})
	}
}
