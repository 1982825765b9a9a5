package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"shardkv/internal/tooling/bench/load"
	"shardkv/internal/tooling/harness"
)

const (
	queueClients  = 4                // producers, and as many workers
	jobDelay      = 30 * time.Second // of every fourth job
	jobsPerClient = 50               // after which it connects to the next node
)

// promoteScript moves the jobs that are due to the waiting list.
const promoteScript = `
local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1], 'LIMIT', 0, 100)
for _, job in ipairs(due) do
	redis.call('ZREM', KEYS[1], job)
	redis.call('LPUSH', KEYS[2], job)
end
return #due`

// finishScript ends a job. Half of the jobs' hashes are deleted, and the others expire.
const finishScript = `
local job, id = ARGV[1], ARGV[2]
if id % 2 == 0 then redis.call('DEL', KEYS[1]) else redis.call('EXPIRE', KEYS[1], 20) end
redis.call('SREM', KEYS[2], id)
redis.call('ZADD', KEYS[3], id, id)
redis.call('ZREMRANGEBYRANK', KEYS[3], 0, -1001)
redis.call('XADD', KEYS[4], 'MAXLEN', '~', 1000, '*', 'completed', id)
return redis.call('LREM', KEYS[5], -1, job)`

// queue is a job queue in the manner of Sidekiq and BullMQ. Its live data stays constant,
// and no name of a key or member is used twice.
type queue struct {
	nodes []*harness.Node
	value int // bytes of a job: half in its message, half in its hash
	most  int // unfinished jobs, at which producers wait, so that a slow machine adds no live data

	mu      sync.Mutex
	last    int                  // the newest id
	due     map[string]time.Time // by id, of unfinished jobs
	latency load.Histogram       // from when a job is due until it is finished
	failed  int
}

// client is a connection that moves from node to node.
type client struct {
	harness.Client
	uses int
}

// repeat calls step until ctx ends, at most once in an interval.
func (q *queue) repeat(ctx context.Context, first int, interval time.Duration, step func(*client) error) {
	c := &client{uses: first * jobsPerClient}
	defer c.Close()
	for ; ctx.Err() == nil; c.uses++ {
		next := time.Now().Add(interval)
		if c.uses%jobsPerClient == 0 {
			c.Close()
			c.Addr = q.nodes[c.uses/jobsPerClient%len(q.nodes)].Client
		}
		if err := step(c); err != nil {
			q.fail(err)
			next = next.Add(time.Second)
		}
		_ = pause(ctx, time.Until(next))
	}
}

// fail counts an error. The run goes on, since its figures are still of use.
func (q *queue) fail(err error) {
	fmt.Println("failed:", err)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failed++
}

// do sends commands until the last one is not refused, and returns its reply.
func (c *client) do(commands ...[]string) (any, error) {
	var last harness.Result
	_ = harness.Await(readyBound, func(context.Context) error {
		if last = c.Pipeline(commands...)[len(commands)-1]; last.Outcome == harness.Refused {
			return last.Err
		}
		return nil
	})
	if last.Err != nil {
		return nil, fmt.Errorf("%s: %w", commands[len(commands)-1][0], last.Err)
	}
	return last.Reply, nil
}

// enqueue adds a job in one transaction, whose keys lie in several groups.
func (q *queue) enqueue(c *client) error {
	random := make([]byte, q.value/4)
	rand.Read(random)
	payload, due := hex.EncodeToString(random), time.Now()

	q.mu.Lock()
	if len(q.due) >= q.most {
		q.mu.Unlock()
		return nil
	}
	q.last++
	id, delayed := strconv.Itoa(q.last), q.last%4 == 0
	if delayed {
		due = due.Add(jobDelay)
	}
	q.due[id] = due
	q.mu.Unlock()

	push := []string{"LPUSH", "waiting", id + " " + payload}
	if delayed {
		push = []string{"ZADD", "delayed", fmt.Sprint(due.UnixMilli()), id + " " + payload}
	}
	_, err := c.do([]string{"MULTI"},
		[]string{"SET", "unique:" + id, "1", "NX", "EX", "10"},
		[]string{"HSET", "job:" + id, "data", payload, "attempts", "0"},
		[]string{"SADD", "unfinished", id},
		push,
		[]string{"EXEC"})
	return err
}

func promote(c *client) error {
	_, err := c.do([]string{"EVAL", promoteScript, "2", "delayed", "waiting", fmt.Sprint(time.Now().UnixMilli())})
	return err
}

// work waits a second for a job, checks its data and finishes it.
func (q *queue) work(c *client) error {
	popped, err := c.do([]string{"BLMOVE", "waiting", "active", "RIGHT", "LEFT", "1"})
	job, ok := popped.(string)
	if !ok {
		return err
	}
	id, payload, _ := strings.Cut(job, " ")
	data, err := c.do([]string{"HGET", "job:" + id, "data"})
	if err != nil {
		return err
	}
	removed, err := c.do([]string{"EVAL", finishScript, "5", "job:" + id, "unfinished", "completed", "events", "active", job, id})
	if err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	due, expected := q.due[id]
	delete(q.due, id)
	switch {
	case !expected:
		return fmt.Errorf("job %s ran twice", id)
	case data != payload:
		return fmt.Errorf("job %s lost its data", id)
	case removed != int64(1):
		return fmt.Errorf("job %s was not in the list of active jobs", id)
	}
	q.latency.Add(time.Since(due), 1)
	return nil
}

// takeLatency returns the latencies of the jobs that were finished since the last call.
func (q *queue) takeLatency() load.Histogram {
	q.mu.Lock()
	defer q.mu.Unlock()
	taken := q.latency
	q.latency = load.Histogram{}
	return taken
}

// drained returns nil if every job is finished.
func (q *queue) drained(context.Context) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.due) > 0 {
		return fmt.Errorf("%d jobs are unfinished, and %d steps failed", len(q.due), q.failed)
	}
	return nil
}
