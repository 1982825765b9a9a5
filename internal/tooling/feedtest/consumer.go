// Package feedtest runs the consumers of docs/feeds.md, compiled from the text of that page.
package feedtest

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/manual"
)

// page is relative to the packages of internal/tooling.
const page = "../../../docs/feeds.md"

//go:embed testdata/main.go.txt
var mainSource string

// Options say where a consumer connects, and what it does.
type Options struct {
	Dial           func() (net.Conn, error) // is called for each connection
	DB             int
	User, Password string
	Worker         string // its name if it acts on sessions; "" keeps a copy
}

// State is what a consumer has done.
type State struct {
	Values map[string]string
	Last   string
	Ended  map[string]int // how often each session was ended
	Sweeps int
}

// Consumer is a process that ends with its test at the latest.
type Consumer struct {
	// Client reaches the keys as the consumer does.
	Client *redis.Client
	// Stop kills the process.
	Stop func()

	t      testing.TB
	input  io.Writer
	output *json.Decoder
}

// Build compiles the examples below two headings, the one that keeps a copy and the one that acts on sessions.
func Build(t testing.TB, copyHeading, sessionsHeading string) (program string) {
	copying, err := manual.Section(page, copyHeading, 1)
	must(t, err)
	sessions, err := manual.Section(page, sessionsHeading, 2)
	must(t, err)
	program = filepath.Join(t.TempDir(), "consumer")
	must(t, os.WriteFile(program+".go", []byte(mainSource+copying[0]+sessions[1]), 0o644))
	if out, err := exec.Command("go", "build", "-o", program, program+".go").CombinedOutput(); err != nil {
		t.Fatalf("the manual's consumers do not compile: %v\n%s", err, out)
	}
	return program
}

// Start runs a program from Build.
func Start(t testing.TB, program string, o Options) *Consumer {
	socket := forward(t, o.Dial)
	cmd := exec.Command(program, socket, fmt.Sprint(o.DB), o.User, o.Worker)
	cmd.Env = []string{"PASSWORD=" + o.Password}
	var errs bytes.Buffer
	cmd.Stderr = &errs
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	c := &Consumer{t: t, input: input, output: json.NewDecoder(output)}
	c.Client = redis.NewClient(&redis.Options{Network: "unix", Addr: socket, DB: o.DB, Username: o.User, Password: o.Password, ReadTimeout: time.Minute})
	c.Stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have crashed
		_ = cmd.Wait()
	})
	t.Cleanup(func() {
		c.Stop()
		c.Client.Close()
		if t.Failed() {
			t.Logf("the consumer's last errors:\n%s", errs.Bytes()[max(0, errs.Len()-1000):])
		}
	})
	return c
}

// forward returns a socket whose connections lead where dial says.
func forward(t testing.TB, dial func() (net.Conn, error)) string {
	dir, err := os.MkdirTemp("", "feed") // The path of t.TempDir can be too long for a socket.
	must(t, err)
	l, err := net.Listen("unix", filepath.Join(dir, "socket"))
	must(t, err)
	t.Cleanup(func() {
		l.Close()
		os.RemoveAll(dir)
	})
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				node, err := dial()
				if err != nil {
					return
				}
				go func() {
					defer node.Close()
					_, _ = io.Copy(node, client)
				}()
				_, _ = io.Copy(client, node)
			}()
		}
	}()
	return l.Addr().String()
}

// State asks the process.
func (c *Consumer) State() (s State) {
	_, err := fmt.Fprintln(c.input)
	must(c.t, err)
	must(c.t, c.output.Decode(&s))
	return s
}

// AwaitExactCopy waits until the copy equals the keys, and returns their number. Nobody may be writing them.
func (c *Consumer) AwaitExactCopy(bound time.Duration) (keys int) {
	c.t.Helper()
	must(c.t, harness.Await(bound, func(context.Context) error {
		copied := c.State()
		ctx := c.t.Context()
		newest, err := c.Client.XRevRangeN(ctx, "changes", "+", "-", 1).Result()
		if len(newest) == 0 || newest[0].ID != copied.Last {
			return fmt.Errorf("the consumer is at %q, and the stream ends with %v (%v)", copied.Last, newest, err)
		}
		keys = len(copied.Values)
		return c.compare(ctx, copied.Values)
	}))
	return keys
}

func (c *Consumer) compare(ctx context.Context, copied map[string]string) error {
	names, err := c.Client.Keys(ctx, "user:*").Result()
	if err != nil || len(names) != len(copied) {
		return fmt.Errorf("the copy has %d keys, and the cluster %d (%v)", len(copied), len(names), err)
	}
	if len(names) == 0 {
		return nil
	}
	values, err := c.Client.MGet(ctx, names...).Result()
	for i, value := range values {
		if have, exists := copied[names[i]]; !exists || have != value {
			return fmt.Errorf("%s is %q in the copy, and %q in the cluster", names[i], have, value)
		}
	}
	return err
}

// Count reads a whole stream, and counts its entries by event and key, or by event and reason, as in "reset start".
func Count(t testing.TB, client *redis.Client, stream string) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for from := "-"; ; {
		entries, err := client.XRangeN(t.Context(), stream, from, "+", 10_000).Result()
		must(t, err)
		if len(entries) == 0 {
			return counts
		}
		for _, e := range entries {
			subject := e.Values["key"]
			if subject == nil {
				subject = e.Values["reason"]
			}
			counts[fmt.Sprint(e.Values["event"], " ", subject)]++
		}
		from = "(" + entries[len(entries)-1].ID
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
