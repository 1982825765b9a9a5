package txnload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/tooling/chaos/history"
	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
)

const (
	opsPerNode = 100
	maxPause   = 20 * time.Millisecond // between operations, to leave CPU for other clients
)

// transient are the only errors that a fault may cause.
var transient = []string{"TRYAGAIN", "TIMEOUT", "CLUSTERDOWN", "OOM"}

type client struct {
	load    *Load
	id      int // within its workload
	node    int
	conn    harness.Client
	random  *rand.Rand
	tokens  int
	failed  bool            // a command of the current operation
	stopped <-chan struct{} // nil for the clients that set up and judge
}

func (c *client) run(ctx context.Context, w workload) {
	defer c.conn.Close()
	c.stopped = ctx.Done()
	for n := 1; ctx.Err() == nil; n++ {
		op := w.operations[c.random.IntN(len(w.operations))]
		c.failed = false
		effect := op.run(c)
		c.load.count(w, op, effect, c.failed)
		if c.failed || n%opsPerNode == 0 {
			c.nextNode() // which also drops the watches of a failed operation
		}
		<-time.After(1 + time.Duration(c.random.Int64N(int64(maxPause))))
	}
}

func (c *client) nextNode() {
	c.conn.Close()
	targets := c.load.targets()
	c.node++
	c.conn.Addr = targets[c.node%len(targets)].Addr
}

func (c *client) do(args ...string) harness.Result { return c.send(args) }

// exec runs commands between MULTI and EXEC.
func (c *client) exec(commands ...[]string) harness.Result {
	return c.send(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})...)
}

// send returns the result of the last command of a pipeline.
func (c *client) send(commands ...[]string) harness.Result {
	return c.note(c.conn.Pipeline(commands...)[len(commands)-1], commands...)
}

// note records a failure, and reports an error that no fault explains.
func (c *client) note(r harness.Result, commands ...[]string) harness.Result {
	if text, ok := errors.AsType[harness.ServerError](r.Err); text == history.NoSuchKey {
		return harness.Result{Reply: history.NoSuchKey}
	} else if code, _, _ := strings.Cut(string(text), " "); ok && !slices.Contains(transient, code) {
		c.load.report(fmt.Errorf("%.40q: %w", commands, r.Err))
	}
	c.failed = c.failed || r.Outcome != harness.OK
	return r
}

// watch watches and reads keys that hold numbers. It returns nil after a failure.
func (c *client) watch(keys ...string) []int64 {
	if c.do(command("WATCH", keys...)...); c.failed {
		return nil
	}
	r := c.do(command("MGET", keys...)...)
	if c.failed {
		return nil
	}
	values, err := numbers(r.Reply, len(keys))
	c.load.report(err)
	return values
}

// finalRead runs a command that must succeed, since the cluster has healed.
func (c *client) finalRead(args ...string) any {
	reply, _, err := c.conn.Retry(load.LastReadBound, args...)
	if err != nil {
		c.load.report(fmt.Errorf("final %s %s: %w", args[0], args[1], err))
	}
	return reply
}

const tokenPrefix = "#"

// token returns a value that is unique within the workload.
func (c *client) token() string {
	c.tokens++
	return fmt.Sprint(tokenPrefix, c.id, "-", c.tokens)
}

// expand splits a template into words. It replaces $a, $b and $c with distinct random
// keys, each $v with a new token, $n with a random number, and $old with the value that the
// first key has just now.
func (c *client) expand(template string, keys []string) []string {
	args, order := strings.Fields(template), c.random.Perm(len(keys))
	for i, word := range args {
		switch word {
		case "$a", "$b", "$c":
			args[i] = keys[order[word[1]-'a']]
		case "$v":
			args[i] = c.token()
		case "$old":
			args[i] = fmt.Sprint(c.do("GET", args[1]).Reply)
		case "$n":
			args[i] = strconv.Itoa(c.random.IntN(10))
		}
	}
	return args
}

func command(name string, args ...string) []string { return append([]string{name}, args...) }

func keyNames(prefix string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint(prefix, i, ".key") // a digit at the end would spread over few shards
	}
	return keys
}

// setAll avoids MSET, so that a setup passes no failpoint of transactions.
func setAll(keys []string, value int) (commands [][]string) {
	for _, key := range keys {
		commands = append(commands, command("SET", key, strconv.Itoa(value)))
	}
	return commands
}

// numbers parses a reply of n decimal strings.
func numbers(reply any, n int) (values []int64, err error) {
	items, _ := reply.([]any)
	for _, item := range items {
		if v, err := strconv.ParseInt(fmt.Sprint(item), 10, 64); err == nil {
			values = append(values, v)
		}
	}
	if len(items) != n || len(values) != n {
		return nil, fmt.Errorf("got %v, want %d numbers", reply, n)
	}
	return values, nil
}
