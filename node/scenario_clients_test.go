package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
)

// workload is clients that each repeat one operation.
type workload struct {
	// Each line of the operation is a round trip, and semicolons separate its commands.
	// See virtualCluster.place and operation.variable for its words.
	operation string
	scripts   map[string]string
	clients   int
	nodes     []int // to which the clients connect in turn
	db        int
	pause     time.Duration // between a client's operations

	done      atomic.Int64
	failed    atomic.Int64
	lastError atomic.Pointer[error]
	stop      func() // waits for the operations that are under way
}

func (c *virtualCluster) start(w *workload) *workload {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	w.stop = func() {
		cancel()
		wg.Wait()
	}
	c.t.Cleanup(w.stop)
	for i := range w.clients {
		client := c.connect(w.nodes[i%len(w.nodes)], w.db)
		wg.Go(func() {
			// Clients in lockstep would share more than real ones do.
			wake.Sleep(ctx, w.pause*time.Duration(i)/time.Duration(w.clients))
			for wake.Sleep(ctx, rand.N(oneWayDelay)) {
				w.count(client.run(w.operation, i, w.scripts))
				wake.Sleep(ctx, w.pause)
			}
		})
	}
	return w
}

func (w *workload) count(err error) {
	if err == nil {
		w.done.Add(1)
		return
	}
	w.lastError.Store(&err)
	w.failed.Add(1)
}

// operation is one run of a workload's lines.
type operation struct {
	client  int
	id      uint64
	scripts map[string]string
}

// variable expands $client, $id, $random100, $bytes100, $queue3 (the client's number modulo 3) and the names of scripts.
func (o operation) variable(name string) string {
	kind := strings.TrimRight(name, "0123456789")
	n, _ := strconv.Atoi(name[len(kind):])
	switch kind {
	case "client":
		return fmt.Sprint(o.client)
	case "id":
		return fmt.Sprint(o.id)
	case "random":
		return fmt.Sprint(rand.N(n))
	case "bytes":
		return strings.Repeat("x", n)
	case "queue":
		return fmt.Sprint(o.client % n)
	}
	if o.scripts[name] == "" {
		panic("unknown variable $" + name)
	}
	return o.scripts[name]
}

type virtualClient struct {
	cluster *virtualCluster
	stream  *bufio.ReadWriter
}

func (c *virtualCluster) connect(node, db int) *virtualClient {
	conn, err := networkOf(c.t).Dial(c.t.Context(), c.nodes[node].cfg.Listen.Client)
	if err != nil {
		c.t.Fatal(err)
	}
	synctest.Wait() // The node accepts it, so that many clients do not overflow the backlog.
	context.AfterFunc(c.t.Context(), func() { conn.Close() })
	client := &virtualClient{c, bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))}
	if db != 0 {
		if err := client.run(fmt.Sprint("SELECT ", db), 0, nil); err != nil {
			c.t.Fatal(err)
		}
	}
	return client
}

// run returns the error replies to an operation.
func (c *virtualClient) run(lines string, number int, scripts map[string]string) (err error) {
	o := operation{number, rand.Uint64(), scripts}
	for line := range strings.Lines(lines) {
		commands := strings.Split(line, ";")
		for _, command := range commands {
			words := strings.Fields(command)
			fmt.Fprintf(c.stream, "*%d\r\n", len(words))
			for _, word := range words {
				word = c.cluster.place(os.Expand(word, o.variable))
				fmt.Fprintf(c.stream, "$%d\r\n%s\r\n", len(word), word)
			}
		}
		err = errors.Join(err, c.stream.Flush(), c.skipReplies(len(commands)))
	}
	return err
}

func (c *virtualClient) skipReplies(replies int) (refusal error) {
	for ; replies > 0; replies-- {
		line, err := c.stream.ReadString('\n')
		if err != nil {
			return err
		}
		text := strings.TrimSpace(line[1:])
		n, _ := strconv.Atoi(text)
		switch {
		case line[0] == '-':
			refusal = errors.New(text)
		case line[0] == '*' && n > 0:
			replies += n
		case line[0] == '$' && n >= 0:
			if _, err := c.stream.Discard(n + 2); err != nil {
				return err
			}
		}
	}
	return refusal
}
