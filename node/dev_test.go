package node

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// output is a writer that a test may look at meanwhile.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func (o *output) has(line string) bool { return strings.Contains(o.String(), line) }

// TestDev runs a whole cluster in this process, with real ports and files: every
// node answers every key, and its data is there after a restart. It ends without a
// word: if that fails, a person who pressed Ctrl-C reads of peers that are gone.
func TestDev(t *testing.T) {
	t.Parallel()
	log := &output{}
	o := DevOptions{
		Nodes: 3, Groups: 2, Replicas: 3, Shards: 16, DataDir: t.TempDir(), ClientPort: devPort(t),
		Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for run := range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		out, done := &output{}, make(chan error, 1)
		go func() { done <- Dev(ctx, o, out) }()
		await(t, "ready", func() bool { return out.has("ready\n") })
		for i := range o.Nodes {
			c := redis.NewClient(&redis.Options{Addr: o.addr(i, 0), MaxRetries: -1, ReadTimeout: 30 * time.Second})
			if run == 0 {
				if err := c.Set(ctx, fmt.Sprint("key", i), i, 0).Err(); err != nil {
					t.Fatal(err)
				}
			}
			for j := 0; j < o.Nodes && (run == 1 || j <= i); j++ {
				if got, err := c.Get(ctx, fmt.Sprint("key", j)).Int(); err != nil || got != j {
					t.Fatalf("run %d, key%d at node %d: %d, %v", run, j, i, got, err)
				}
			}
			c.Close()
		}
		before := log.String()
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			if last := strings.TrimPrefix(log.String(), before); last != "" {
				t.Errorf("last words: %s", last)
			}
		case <-time.After(30 * time.Second):
			t.Fatal("not closed within 30 s")
		}
	}
}

// A node that is told to leave ends alone, and the next run has a new one in its place.
func TestDevNodeLeaves(t *testing.T) {
	t.Parallel()
	o := DevOptions{
		Nodes: 3, Groups: 1, Replicas: 3, Shards: 4, DataDir: t.TempDir(), ClientPort: devPort(t), Log: slog.New(slog.DiscardHandler),
	}
	for run := range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		out, done := &output{}, make(chan error, 1)
		go func() { done <- Dev(ctx, o, out) }()
		await(t, "ready", func() bool { return out.has("ready\n") })
		first, last := redis.NewClient(&redis.Options{Addr: o.addr(0, 0)}), redis.NewClient(&redis.Options{Addr: o.addr(2, 0)})
		if run == 0 {
			await(t, "leave", func() bool {
				answer, err := http.Post("http://"+o.addr(2, 3)+"/v1/node/leave", "application/json", nil)
				if err != nil {
					return false
				}
				answer.Body.Close()
				return answer.StatusCode == http.StatusOK
			})
			await(t, "end of the node", func() bool { return last.Ping(ctx).Err() != nil })
			if err := first.Set(ctx, "k", "v", 0).Err(); err != nil {
				t.Errorf("the others: %v", err)
			}
		} else if got, err := last.Get(ctx, "k").Result(); got != "v" || err != nil {
			t.Errorf("the new node: %q, %v", got, err)
		}
		first.Close()
		last.Close()
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

func await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.After(30 * time.Second); !ok(); {
		select {
		case <-end:
			t.Fatalf("no %s within 30 s", what)
		case <-tick.C:
		}
	}
}

func TestDevOptions(t *testing.T) {
	good := DevOptions{Nodes: 3, Groups: 3, Replicas: 3, Shards: 256, ClientPort: 7379}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for _, edit := range []func(*DevOptions){
		func(o *DevOptions) { o.Nodes = 0 }, func(o *DevOptions) { o.Groups = 33 }, func(o *DevOptions) { o.Replicas = 4 },
		func(o *DevOptions) { o.Shards = 16385 }, func(o *DevOptions) { o.ClientPort = 65_520 },
	} {
		bad := good
		edit(&bad)
		if bad.Validate() == nil {
			t.Errorf("%+v was taken", bad)
		}
	}
}

// lastRow is the first port that devPort last tried.
var lastRow struct {
	sync.Mutex
	port int
}

// devPort returns the first port of a free row for three nodes. Rows ascend, so
// that none is probed or taken while a parallel test is about to bind it.
func devPort(t testing.TB) int {
	t.Helper()
	const first, span, step = 8000, 2000, 3 * devPortStep // below the harness's ports
	lastRow.Lock()
	defer lastRow.Unlock()
	for range span / step {
		lastRow.port = first + (cmp.Or(lastRow.port, os.Getpid())+step)%span
		if lastRow.port+step <= first+span && harness.RowIsFree("127.0.0.1", lastRow.port, 12, func(i int) int { return i/4*devPortStep + i%4 }) {
			return lastRow.port
		}
	}
	t.Fatal("no free ports")
	return 0
}
