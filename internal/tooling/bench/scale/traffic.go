package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

const (
	// errorPause keeps a client whose requests fail at once from spinning.
	errorPause = 20 * time.Millisecond
	// unlimited is the number of operations of traffic that runs until it is stopped.
	unlimited = math.MaxInt64
)

// errFinished ends a client that has no operation left.
var errFinished = errors.New("all operations have begun")

// traffic is the running load of one cell.
type traffic struct {
	plan
	kind       string
	operations int64 // of all clients together

	ctx          context.Context // ends with the cell
	cancel       context.CancelFunc
	running      sync.WaitGroup
	pool         pool
	done, failed atomic.Int64
}

func newTraffic(ctx context.Context, p plan, kind string, operations int64) *traffic {
	ctx, cancel := context.WithCancel(ctx)
	return &traffic{plan: p, kind: kind, operations: operations, ctx: ctx, cancel: cancel}
}

func (t *traffic) stop() {
	t.cancel()
	t.running.Wait()
	t.pool.close()
}

// repeat runs one client's step in a closed loop.
func (t *traffic) repeat(step func() error) {
	t.running.Go(func() {
		for t.ctx.Err() == nil {
			err := step()
			if err == errFinished {
				return
			}
			if err != nil {
				t.fail(err)
				wake.Sleep(t.ctx, errorPause)
			}
		}
	})
}

func (t *traffic) fail(err error) {
	if t.ctx.Err() == nil && t.failed.Add(1) == 1 {
		fmt.Fprintln(os.Stderr, "scale: first failure of this cell:", err)
	}
}

// request is one command, or several that are sent as a transaction.
type request = [][]string

// sender sends the requests of one client.
type sender func(commands ...[]string) (reply any, err error)

// sender borrows a connection for each request, or from a WATCH to the next transaction.
func (t *traffic) sender(r route) sender {
	var to endpoint
	var conn *harness.Client
	watching := false
	return func(commands ...[]string) (any, error) {
		if !watching {
			to = r(firstKey(commands[0]))
			conn = t.pool.take(to)
			watching = commands[0][0] == "WATCH"
		}
		if len(commands) > 1 {
			commands = slices.Concat(request{{"MULTI"}}, commands, request{{"EXEC"}})
			watching = false
		}
		if !watching {
			defer t.pool.put(to, conn)
		}
		return lastReply(conn, commands)
	}
}

// pipelineSender sends the commands of a request without a transaction.
func (t *traffic) pipelineSender(r route) sender {
	return func(commands ...[]string) (any, error) {
		to := r(firstKey(commands[0]))
		conn := t.pool.take(to)
		defer t.pool.put(to, conn)
		return lastReply(conn, commands)
	}
}

// each sends requests one after the other, even if some fail.
func (send sender) each(requests []request) (err error) {
	for _, r := range requests {
		_, failure := send(r...)
		err = errors.Join(err, failure)
	}
	return err
}

func firstKey(command []string) string {
	if command[0] == "EVAL" {
		return command[3]
	}
	return command[1]
}
