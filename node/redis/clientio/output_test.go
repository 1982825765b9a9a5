package clientio

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/node/local/budget"
)

// However much others want, nobody is held back until it is cut off.
func TestTurnsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead turns
		for i, c := range []struct {
			bytes int64
			want  time.Duration
		}{{aheadRate, time.Second}, {aheadRate / 2, 1500 * time.Millisecond}, {100 * aheadRate, aheadMost}, {aheadRate, 2500 * time.Millisecond}} {
			if got := ahead.take(c.bytes); got != c.want {
				t.Errorf("turn %d comes after %v, want %v", i, got, c.want)
			}
		}
	})
}

// What waits for a client comes out as it went in, however it was cut to pieces.
func TestBacklogInPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		var o output
		o.init(near, 1<<20, time.Second, func() {}, &NewPool(Config{Budget: budgetOf(1 << 30), Slow: prometheus.NewCounter(prometheus.CounterOpts{})}).NewConn(near, nil).Account)
		var want []byte
		for i, size := range []int{1, writeChunk - 1, 1, writeChunk, 3 * writeChunk, 5, 5, writeChunk + 1, 7} {
			p := bytes.Repeat([]byte{byte('a' + i)}, size)
			want = append(want, p...)
			if _, err := o.Write(p); err != nil {
				t.Fatal(err)
			}
		}
		got := make([]byte, len(want))
		if _, err := io.ReadFull(far, got); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%v; the bytes differ: %v", err, !bytes.Equal(got, want))
		}
		o.wait()
		near.Close()
	})
}

// The output's rules, under synctest: nothing is lost or reordered when the
// peer reads late, and a peer that never reads is cut off once memory is short.
func TestOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		slow := 0
		var o output
		o.init(near, 1000, time.Second, func() { slow++ }, &NewPool(Config{Budget: budgetOf(1 << 20), Slow: prometheus.NewCounter(prometheus.CounterOpts{})}).NewConn(near, nil).Account)
		for i := range 100 {
			if i == 50 { // 50 × 10 bytes wait by now
				go func() {
					buf := make([]byte, 7)
					for n, want := 0, 0; ; {
						k, err := far.Read(buf)
						if err != nil {
							return
						}
						for _, b := range buf[:k] {
							if b != byte('0'+want/10%10) {
								t.Errorf("byte %d is %q", n, b)
							}
							want++
						}
						n += k
						if n == 1000 {
							return
						}
					}
				}()
			}
			if n, err := o.Write([]byte(strings.Repeat(strconv.Itoa(i%10), 10))); n != 10 || err != nil {
				t.Fatalf("%d, %v", n, err)
			}
		}
		synctest.Wait()
		var wg sync.WaitGroup
		start := time.Now()
		wg.Go(func() {
			for {
				if _, err := o.Write(make([]byte, 600)); err != nil {
					return
				}
			}
		})
		wg.Wait()
		o.wait()
		if took := time.Since(start); took != stuckAfter+time.Second || slow != 1 {
			t.Errorf("cut off after %v, %d times", took, slow)
		}
	})
}

// If this fails, a client that sends a large transaction before it reads waits for the node, and the node for it.
func TestRepliesToALargeQueueAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		config := Config{Budget: budget.New(budget.Limits{Clients: 8 << 20}), Slow: prometheus.NewCounter(prometheus.CounterOpts{})}
		account := &NewPool(config).NewConn(near, nil).Account
		var o output
		o.init(near, 16<<20, time.Minute, func() {}, account)
		account.Queue(32 << 20) // overdraws
		start := time.Now()
		if _, err := o.Write(make([]byte, 1<<20)); err != nil || time.Since(start) > 0 {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		if <-time.After(10 * time.Second); account.Stalled() > 0 {
			t.Error("the client counts as stalled")
		}
		far.Close()
		o.wait()
	})
}

// If this fails, the idle timeout closes a client that sends a command slowly.
func TestEveryByteEndsASilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := NewPool(Config{Budget: budgetOf(1 << 20), Slow: prometheus.NewCounter(prometheus.CounterOpts{})}).NewConn(near, nil)
		go c.Next(nil)
		for range 3 {
			far.Write([]byte("x"))
			<-time.After(time.Second)
			if got := c.Silence(); got != time.Second {
				t.Errorf("silent for %v", got)
			}
		}
	})
}
