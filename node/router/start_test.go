package router

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/peers"
	"shardkv/node/router/delivery"
)

// start begins a command. The function that it returns waits for the reply as text.
func start(t *testing.T, ctx context.Context, c *Conn, line string) (finish func() []string) {
	t.Helper()
	ready := make(chan struct{}, 1)
	tell := func() {
		select {
		case ready <- struct{}{}:
		default:
			t.Error("ready was called twice")
		}
	}
	before := time.Now()
	if !c.Start(ctx, commands(t, line)[0], Options{}, tell) || time.Since(before) > 0 {
		t.Errorf("%s was left to Do, or waited for", line)
	}
	return func() []string {
		for {
			<-ready
			if reply, ok := c.Finish(); ok {
				return []string{text(reply)}
			}
		}
	}
}

// If this fails, a command that nobody waits for ends otherwise than one of Do, later, or never.
func TestStartEndsAsDoDoes(t *testing.T) {
	for name, c := range map[string]struct {
		fate  fate
		ended func(*Router, context.CancelFunc) // after a second
		want  string
		takes time.Duration
	}{
		"answered":       {fate: fate{delay: time.Second}, want: "1", takes: time.Second},
		"in doubt":       {fate: fate{err: errBroken, hang: true}, want: "-TIMEOUT", takes: DefaultTimeout},
		"refused":        {fate: fate{err: peers.ErrRefused}, want: "-TRYAGAIN", takes: DefaultTimeout},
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
				expect(t, start(t, ctx, r.Conn(), "INCR "+key(1, "k"))(), c.want)
				if took := time.Since(begin); took != c.takes {
					t.Errorf("took %v, want %v", took, c.takes)
				}
			})
		})
	}
}

// If this fails, a command waits for ever whose context had ended before it, and rings no more.
func TestStartAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		c := r.Conn()
		for range 2 {
			expect(t, start(t, ctx, c, "INCR k")(), "-"+delivery.Reason{}.Text())
			synctest.Wait()
		}
	})
}

// If this fails, the late alarm of an earlier command gives a later one up.
func TestFinishTooEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fate = func(int, attempt) fate { return fate{delay: time.Second} }
		r := open(t, f, nil)
		defer end(t, r)
		c := r.Conn()
		finish := start(t, context.Background(), c, "INCR k")
		if _, ok := c.Finish(); ok {
			t.Error("finished before the reply")
		}
		c.deadline.Notify() <- struct{}{}
		expect(t, finish(), "1")
	})
}

// If this fails, Finish would have to wait: for other shards, or for the pieces of a large MGET.
func TestStartLeavesSeveralTurnsToDo(t *testing.T) {
	r := open(t, newFake(), nil)
	defer end(t, r)
	for _, cmd := range commands(t, "MGET k", "DEL "+key(1, "k")+" "+key(2, "k")) {
		if r.Conn().Start(context.Background(), cmd, Options{}, nil) {
			t.Errorf("%s was started", cmd.Name())
		}
	}
}
