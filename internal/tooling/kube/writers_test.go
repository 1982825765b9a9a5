//go:build kube && linux

package kube

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const writeInterval = 100 * time.Millisecond

// writers are two slow programs: one connects through the service, and one by Sentinel.
// Each write sets a new key to its own name.
type writers struct {
	env  *environment
	all  []*writer
	stop func() // returns when the last writes have ended
}

type writer struct {
	name    string
	connect func(access) *redis.Client

	mu           sync.Mutex
	acknowledged []string
	closed       int      // writes that ended in a closed connection
	failures     []string // all other errors, with their times
	longestGap   time.Duration
}

// startWriters waits until the cluster answers both kinds of client, and then keeps writing.
func (e *environment) startWriters(t *testing.T, a access) *writers {
	t.Helper()
	ws := &writers{env: e, all: []*writer{
		{name: "plain", connect: e.client},
		{name: "sentinel", connect: e.sentinelClient},
	}}
	ws.resume(t, a)
	return ws
}

// resume starts the programs anew, for example after stop or with another password. Their records stay.
func (ws *writers) resume(t *testing.T, a access) {
	t.Helper()
	if ws.stop != nil {
		ws.stop()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	ws.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(ws.stop)
	for _, w := range ws.all {
		await(t, "an answer to the "+w.name+" writer", func() error {
			client := w.connect(a)
			defer client.Close()
			return client.Exists(ctx, w.name).Err()
		})
		running.Go(func() { w.run(ctx, a) })
	}
	ws.awaitProgress(t)
}

func (w *writer) run(ctx context.Context, a access) {
	client := w.connect(a)
	defer client.Close()
	tick := time.NewTicker(writeInterval)
	defer tick.Stop()
	lastSuccess := time.Now()
	for ctx.Err() == nil {
		key := w.name + ":" + rand.Text()
		err := client.Set(context.Background(), key, key, 0).Err()
		w.record(key, err, time.Since(lastSuccess))
		if err == nil {
			lastSuccess = time.Now()
		}
		<-tick.C
	}
}

func (w *writer) record(key string, err error, gap time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longestGap = max(w.longestGap, gap)
	switch {
	case err == nil:
		w.acknowledged = append(w.acknowledged, key)
	case isClosedConnection(err):
		w.closed++
	default:
		w.failures = append(w.failures, time.Now().Format(time.TimeOnly)+" "+err.Error())
	}
}

// isClosedConnection is false for a refused connection and for a timeout.
func isClosedConnection(err error) bool {
	causes := []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

func (w *writer) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged)
}

// keys returns the keys of all writes that were acknowledged so far.
func (ws *writers) keys() (keys []string) {
	for _, w := range ws.all {
		keys = append(keys, w.keys()...)
	}
	return keys
}

// awaitProgress waits until each writer has had a few more writes acknowledged.
func (ws *writers) awaitProgress(t *testing.T) {
	t.Helper()
	for _, w := range ws.all {
		want := len(w.keys()) + 3
		await(t, "the "+w.name+" writer", func() error {
			w.mu.Lock()
			defer w.mu.Unlock()
			if len(w.acknowledged) < want {
				return fmt.Errorf("no progress; the last errors are %q", w.failures[max(0, len(w.failures)-3):])
			}
			return nil
		})
	}
}

// takeErrors logs what the writers saw since its last call, and returns the errors other than closed connections.
func (ws *writers) takeErrors(t *testing.T) (failures []string) {
	t.Helper()
	for _, w := range ws.all {
		w.mu.Lock()
		t.Logf("%s writer: %d closed connections, %d other errors, longest gap %v; %d writes in all",
			w.name, w.closed, len(w.failures), w.longestGap.Round(time.Millisecond), len(w.acknowledged))
		for _, failure := range w.failures {
			failures = append(failures, w.name+" "+failure)
		}
		w.closed = 0
		w.failures = nil
		w.longestGap = 0
		w.mu.Unlock()
	}
	return failures
}

// check ends a step of a scenario. The writers must make progress, must have seen no error
// beyond a closed connection, and must find all acknowledged writes. They go on writing.
func (ws *writers) check(t *testing.T, a access) {
	t.Helper()
	ws.awaitProgress(t)
	if failures := ws.takeErrors(t); len(failures) > 0 {
		t.Errorf("the writers saw %d errors, beginning with:\n%s", len(failures), strings.Join(failures[:min(20, len(failures))], "\n"))
	}
	ws.env.verify(t, a, ws.keys())
}

// verify fails the test unless each of the writers' keys has its value.
func (e *environment) verify(t *testing.T, a access, keys []string) {
	t.Helper()
	if lost := e.lostKeys(t, a, keys); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are lost, such as %s", len(lost), len(keys), lost[0])
	}
}

func (e *environment) lostKeys(t *testing.T, a access, keys []string) (lost []string) {
	t.Helper()
	client := e.client(a)
	defer client.Close()
	for batch := range slices.Chunk(keys, 500) {
		var values []any
		await(t, "the written keys", func() (err error) {
			values, err = client.MGet(t.Context(), batch...).Result()
			return err
		})
		for i, key := range batch {
			if values[i] != key {
				lost = append(lost, key)
			}
		}
	}
	return lost
}
