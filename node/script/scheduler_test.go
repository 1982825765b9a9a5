package script

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// crowd runs scripts with one Scheduler on one core. Their work is counted in commands rather than in time.
type crowd struct {
	Scheduler
	t        *testing.T
	commands atomic.Int64
	running  sync.WaitGroup
}

func withCrowd(t *testing.T, test func(*crowd)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		c := &crowd{t: t}
		t.Cleanup(c.running.Wait)
		test(c)
	})
}

// computing returns a script that calls so many commands, with some thousand steps before each.
func computing(commands int) string {
	return fmt.Sprintf("for i = 1, %d do local x = 0 for j = 1, 500 do x = x + j end redis.call('x') end", commands)
}

const endless = 1 << 40

func (c *crowd) run(ctx context.Context, source string, input Input) error {
	s, err := compile("", source)
	if err != nil {
		return err
	}
	input.Scheduler = &c.Scheduler
	input.Timeout = 2 * time.Second
	if input.Host == nil {
		input.Host = hostFunc(func() { c.commands.Add(1) })
	}
	_, err = s.Run(ctx, input)
	return err
}

// start runs scripts until the test ends, and returns once each has had its first quanta.
func (c *crowd) start(scripts, commands int) {
	for range scripts {
		c.running.Go(func() { c.run(c.t.Context(), computing(commands), Input{}) })
	}
	for waiting := 1; waiting > 0; {
		runtime.Gosched()
		c.mu.Lock()
		waiting = c.waiting[short].Len()
		c.mu.Unlock()
	}
}

// during returns how many commands all scripts have called during some work.
func (c *crowd) during(work func()) int64 {
	before := c.commands.Load()
	work()
	return c.commands.Load() - before
}

// If this fails, each step of a request waits for a time slice of every script.
func TestOthersPassACrowdOfScripts(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		c.start(100, endless)
		if n := c.during(runtime.Gosched); n > 1000 {
			c.t.Errorf("a goroutine has waited for %d commands of scripts", n)
		}
		var err error
		if n := c.during(func() { err = c.run(c.t.Context(), computing(20), Input{}) }); n > 2000 || err != nil {
			c.t.Errorf("a short script has waited for %d commands of endless ones: %v", n, err)
		}
	})
}

func TestLongScriptPassesAnEndlessOne(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		c.start(1, endless)
		var err error
		if n := c.during(func() { err = c.run(c.t.Context(), computing(2000), Input{}) }); n > 8000 || err != nil {
			c.t.Errorf("it has ended after %d commands: %v", n, err)
		}
	})
}

// If this fails, scripts share the cores so evenly that all of them miss their deadline.
func TestLongScriptsEndOneAfterAnother(t *testing.T) {
	const scripts, commands = 40, 1000
	withCrowd(t, func(c *crowd) {
		ctx, cancel := context.WithCancel(c.t.Context())
		defer cancel()
		for range scripts {
			c.running.Go(func() {
				c.run(ctx, computing(commands), Input{})
				cancel()
			})
		}
		if n := c.during(c.running.Wait); n > scripts*commands/2 {
			c.t.Errorf("the first has ended after %d commands", n)
		}
	})
}

func TestScriptsThatWaitForDataHoldNothing(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		locked := hostFunc(func() { <-c.t.Context().Done() })
		for range 20 {
			c.running.Go(func() { c.run(c.t.Context(), "for i = 1, 3e5 do end redis.call('x')", Input{Host: locked}) })
		}
		synctest.Wait()
		if err := c.run(c.t.Context(), computing(2000), Input{}); err != nil {
			c.t.Error(err)
		}
	})
}

// stall makes scripts wait for their next quantum until dispatch is called.
func (c *crowd) stall() {
	c.dispatching = true
	c.spent.Store(spareSteps)
}

func TestWaitingIsNotTheScriptsTime(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		c.stall()
		if err := c.run(c.t.Context(), computing(1), Input{}); err != nil {
			c.t.Errorf("a tiny script: %v", err)
		}
		time.AfterFunc(4*time.Second, c.dispatch)
		extensions := 0
		err := c.run(c.t.Context(), computing(200), Input{Progress: func() error { extensions++; return nil }})
		if err != nil || extensions != 1 || len(c.Warnings("a")) != 1 {
			c.t.Errorf("%v, with %d extensions and the warnings %q", err, extensions, c.Warnings("a"))
		}
	})
}

func TestWaitingEnds(t *testing.T) {
	withCrowd(t, func(c *crowd) {
		c.stall()
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		for range maxWaiting - 1 {
			c.waiting[short].Push(nil)
		}
		c.running.Go(func() {
			if err := c.run(ctx, computing(endless), Input{}); !errors.Is(err, context.DeadlineExceeded) {
				c.t.Errorf("at its deadline: %v", err)
			}
		})
		synctest.Wait()
		if err := c.run(ctx, computing(endless), Input{}); err != errCrowded {
			c.t.Errorf("behind a full queue: %v", err)
		}
		c.running.Wait()
		if n := c.waiting[short].Len(); n != maxWaiting-1 {
			c.t.Errorf("%d still wait", n)
		}
	})
}
