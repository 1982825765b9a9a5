//go:build apps

package apps

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

// longScript imitates a program's script that uses a key for each member of an index.
type longScript struct {
	name    string
	members int
	store   func(id string) [][]any // the commands that add a member
	source  string                  // returns how many members it has dealt with
	calls   int
	deletes bool // otherwise each call deals with all members
	writers bool // a client stores 20 members a second meanwhile
}

var longScripts = []longScript{
	{
		name: "sets", members: 40_000, calls: 1,
		store: func(id string) [][]any { return [][]any{{"SADD", "sets", id}, {"SADD", "sets:" + id, "a", "b", "c"}} },
		source: `local sum = 0
for _, id in ipairs(redis.call('smembers', KEYS[1])) do sum = sum + redis.call('scard', 'sets:' .. id) end
return sum / 3`,
	},
	{
		name: "asynq", members: 20_000, calls: 2,
		store: func(id string) [][]any {
			return [][]any{{"SADD", "asynq", id}, {"ZADD", "asynq:{default}:g:" + id, 1, "task-" + id}}
		},
		source: `local tasks = 0
for i, id in ipairs(redis.call('smembers', KEYS[1])) do
  local group = 'asynq:{default}:g:' .. id
  tasks = tasks + redis.call('zcard', group)
  if i <= 5 then redis.call('zrange', group, 0, 19) end
end
return tasks`,
	},
	{
		name: "bull", members: 30_000, calls: 30, deletes: true,
		store: func(id string) [][]any {
			job := []any{"HSET", "bull:mail:" + id, "name", "mail", "data", strings.Repeat("x", 100), "opts", "{}", "delay", 0}
			return [][]any{{"ZADD", "bull", id, id}, append(job, "timestamp", 1, "processedOn", 2, "finishedOn", 3)}
		},
		source: `local ids = redis.call('zrangebyscore', KEYS[1], 0, '+inf', 'limit', 0, 1000)
for _, id in ipairs(ids) do
  local job = 'bull:mail:' .. id
  if redis.call('exists', job .. ':lock') == 0 and redis.call('hmget', job, 'finishedOn', 'processedOn', 'timestamp')[1] then
    redis.call('zrem', KEYS[1], id)
    redis.call('zrem', 'bull:mail:priority', id)
    redis.call('del', job)
    redis.call('del', job .. ':logs')
    redis.call('hget', 'bull:mail:limiter:index', id)
  end
end
return #ids`,
	},
	{
		name: "tag", members: 100_000, calls: 1, deletes: true, writers: true,
		store: func(id string) [][]any {
			return [][]any{{"HSET", "page:" + id, "data", strings.Repeat("x", 100), "tags", "tag"}, {"SADD", "tag", id}}
		},
		source: `local ids = redis.call('smembers', KEYS[1])
for _, id in ipairs(ids) do redis.call('del', 'page:' .. id) end
redis.call('del', KEYS[1])
return #ids`,
	},
}

// scriptServer is a store and what the scripts have cost it.
type scriptServer struct {
	client      *redis.Client
	cpuSeconds  func() float64 // of all its processes so far
	cpu         float64
	took        time.Duration
	longestWait time.Duration // of a writer
}

func patientClient(b *testing.B, addr string) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: bound, MaxRetries: -1})
	b.Cleanup(func() { _ = client.Close() })
	return client
}

// BenchmarkLongScripts compares the CPU time of three hosts together with that of one Redis.
func BenchmarkLongScripts(b *testing.B) {
	for _, script := range longScripts {
		b.Run(script.name, func(b *testing.B) {
			c := startComparison(b)
			reference := &scriptServer{client: patientClient(b, c.redis)}
			reference.cpuSeconds = func() float64 { return redisCPU(b, reference.client) }
			cluster := &scriptServer{client: patientClient(b, c.node)}
			cluster.cpuSeconds = func() (sum float64) {
				for _, n := range c.cluster.Nodes {
					sum += harness.CPUSeconds(n.Pid())
				}
				return sum
			}
			for b.Loop() {
				reference.run(b, script)
				cluster.run(b, script)
			}
			b.ReportMetric(float64(cluster.took)/float64(b.N), "ns/op")
			b.ReportMetric(cluster.cpu/float64(b.N), "cpu-s")
			b.ReportMetric(reference.cpu/float64(b.N), "redis-cpu-s")
			b.ReportMetric(cluster.cpu/reference.cpu, "x-redis-cpu")
			if script.writers {
				b.ReportMetric(cluster.longestWait.Seconds(), "writer-wait-s")
			}
		})
	}
}

func redisCPU(b *testing.B, client *redis.Client) (sum float64) {
	info := client.InfoMap(b.Context(), "cpu")
	for _, name := range []string{"used_cpu_sys", "used_cpu_user"} {
		seconds, err := strconv.ParseFloat(info.Item("CPU", name), 64)
		must(b, err)
		sum += seconds
	}
	return sum
}

func (s *scriptServer) store(ctx context.Context, script longScript, first, count int) error {
	var commands [][]any
	for id := range count {
		commands = append(commands, script.store(fmt.Sprint(first+id))...)
	}
	for some := range slices.Chunk(commands, 2000) {
		pipeline := s.client.Pipeline()
		for _, args := range some {
			pipeline.Do(ctx, args...)
		}
		if _, err := pipeline.Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *scriptServer) run(b *testing.B, script longScript) {
	if script.deletes || s.took == 0 {
		must(b, s.store(b.Context(), script, 0, script.members))
	}
	if script.writers {
		defer s.startWriter(b, script)()
	}
	before, start := s.cpuSeconds(), time.Now()
	members := 0
	for range script.calls {
		n, err := s.client.Eval(b.Context(), script.source, []string{script.name}).Int()
		must(b, err)
		members += n
	}
	s.took += time.Since(start)
	s.cpu += s.cpuSeconds() - before
	if members < script.members {
		b.Fatalf("the script has dealt with %d of %d members", members, script.members)
	}
}

func (s *scriptServer) startWriter(b *testing.B, script longScript) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error)
	go func() {
		var err error
		for id := script.members; ctx.Err() == nil && err == nil; id++ {
			start := time.Now()
			err = s.store(b.Context(), script, id, 1)
			s.longestWait = max(s.longestWait, time.Since(start))
			wake.Sleep(ctx, 50*time.Millisecond)
		}
		done <- err
	}()
	return func() {
		cancel()
		must(b, <-done)
	}
}
