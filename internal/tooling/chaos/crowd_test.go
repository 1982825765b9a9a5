//go:build chaos

package chaos

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// crowd is clients that each send a request as soon as the last is answered, even with a refusal.
type crowd struct {
	t       testing.TB
	nodes   []*harness.Node
	timeout time.Duration // after which a client hangs up and connects again, or 0
	sent    atomic.Int64
	// awaitsReplies is for requests that queue in the sockets. A close is behind them there, and so cancels none.
	awaitsReplies bool

	mu    sync.Mutex
	total period
}

// join adds clients, which all begin at once. They hang up when the result is called.
func (c *crowd) join(clients int, commands func(client int) [][]string) (hangUp func()) {
	requests := make([]template, calmClients)
	var running sync.WaitGroup
	ctx, leave := context.WithCancel(context.Background())
	begin := make(chan struct{})
	defer close(begin)
	for client := range clients {
		address := c.nodes[client%len(c.nodes)].Client
		conn, err := harness.Dial(address, formBound)
		if err != nil {
			c.t.Fatal(err)
		}
		if client < len(requests) {
			requests[client] = newTemplate(commands(client))
		}
		running.Go(func() {
			<-begin
			for err == nil && c.repeat(ctx, conn, requests[client%len(requests)]) {
				conn, err = harness.Dial(address, formBound)
			}
			if err != nil {
				c.t.Error(err)
			}
		})
	}
	return func() {
		leave()
		running.Wait()
	}
}

// template is a request, and where newKey stands in it.
type template struct {
	text    []byte
	keysAt  []int
	replies int
}

func newTemplate(commands [][]string) template {
	t := template{text: []byte(strings.Join(encodeRequest(commands).pieces, "")), replies: len(commands)}
	for rest := t.text; bytes.Contains(rest, []byte(newKey)); {
		_, rest, _ = bytes.Cut(rest, []byte(newKey))
		t.keysAt = append(t.keysAt, len(t.text)-len(rest)-len(newKey))
	}
	return t
}

// repeat sends requests until ctx ends, and closes the connection. It returns early, with true, if it has given one up.
func (c *crowd) repeat(ctx context.Context, conn net.Conn, r template) (gaveUp bool) {
	defer conn.Close()
	if !c.awaitsReplies {
		defer context.AfterFunc(ctx, func() { conn.Close() })()
	}
	text := r.text
	if len(r.keysAt) > 0 {
		text = bytes.Clone(text)
	}
	replies := bufio.NewReader(conn)
	for ctx.Err() == nil {
		digits := strconv.FormatInt(1e11+c.sent.Add(1), 10)
		for _, at := range r.keysAt {
			copy(text[at:], digits)
		}
		if c.timeout > 0 {
			conn.SetDeadline(time.Now().Add(c.timeout))
		}
		_, err := conn.Write(text)
		failed, inDoubt := false, false
		for i := 0; i < r.replies && err == nil; i++ {
			var refusal string
			refusal, err = skipReply(replies)
			failed = failed || refusal != ""
			inDoubt = inDoubt || strings.HasPrefix(refusal, "-TIMEOUT")
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.total.hangUps++
			return true
		}
		if err != nil {
			if ctx.Err() == nil {
				c.t.Errorf("a connection has ended: %v", err)
			}
			return false
		}
		c.count(failed, inDoubt)
	}
	return false
}

func (c *crowd) count(failed, inDoubt bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total.answered++
	if !failed {
		c.total.done++
	}
	if inDoubt {
		c.total.timeouts++
	}
}

func (c *crowd) counts() period {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total
}

func (c *crowd) watch(length time.Duration) period {
	before, cpu, start := c.counts(), harness.CPUSeconds(c.nodes[0].Pid()), time.Now()
	<-time.After(length)
	p := c.counts()
	p.answered -= before.answered
	p.done -= before.done
	p.timeouts -= before.timeouts
	p.hangUps -= before.hangUps
	p.rate = float64(p.done) / time.Since(start).Seconds()
	p.perCPUSecond = float64(p.done) / (harness.CPUSeconds(c.nodes[0].Pid()) - cpu)
	return p
}
