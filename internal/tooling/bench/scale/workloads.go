package main

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"shardkv/internal/tooling/harness"
)

const (
	storedKeys   = 20_000
	storedHashes = 5000
	// Writes to several keys choose from so many that their transactions rarely meet.
	wideKeys = 10_000_000

	largeKeys  = 100
	largeBytes = 100_000
	// countedSets is how many keys one script reads.
	countedSets = 500
)

var payload = strings.Repeat("x", 100)

// workload is what the clients of a cell send.
type workload struct {
	name, title string
	start       func(*traffic, []route) error
	stored      func() [][]string // optional: the writes of the keys that it reads
	round       int64             // operations in one measurement of costs
	clients     int               // if 0, the flags decide
	jobs        bool              // Its clients are the producers and workers of queues.
	colocates   bool              // It gets cheaper once the planner has moved its shards together.
	throttled   bool              // It runs under the quota. Transactions would time out there.
}

// Large values come last, so that their flushes and compactions count for no other workload.
var workloads = []workload{
	{name: "get", title: "GET", start: requests(command("GET", 1, storedKeys)), stored: smallStrings, round: 5000, throttled: true},
	{name: "set", title: "SET", start: requests(command("SET", 1, storedKeys, payload)), round: 3000, throttled: true},
	{name: "set-alone", title: "SET from one client", start: requests(command("SET", 1, storedKeys, payload)), round: 200, clients: 1},
	{name: "pipeline", title: "pipeline of 12 GETs and 4 SETs", start: pipelines(getsAndSets), stored: smallStrings, round: 500, throttled: true},
	{name: "sessions", title: "sessions in hashes", start: requests(useSession), stored: smallHashes, round: 3000, throttled: true},
	{name: "mget", title: "MGET of ten", start: requests(command("MGET", 10, storedKeys)), stored: smallStrings, round: 1000, throttled: true},
	{name: "mget-alone", title: "MGET of ten from one client", start: requests(command("MGET", 10, storedKeys)), stored: smallStrings, round: 200, clients: 1},
	{name: "mget-mixed", title: "nine MGETs to one SET", start: requests(mostlyMGet), stored: smallStrings, round: 1000, throttled: true},
	{name: "mset", title: "MSET of ten", start: requests(command("MSET", 10, wideKeys, payload)), round: 500, throttled: true},
	{name: "multi", title: "MULTI of four SETs", start: requests(fourSets), round: 500},
	{name: "multi-mixed", title: "mixed MULTI", start: requests(mixedWrites), round: 500},
	{name: "multi-alone", title: "mixed MULTI from one client", start: requests(mixedWrites), round: 100, clients: 1},
	{name: "sidekiq", title: "Sidekiq's commands", start: sidekiq.start, round: 480, jobs: true, colocates: true},
	{name: "celery", title: "Celery's commands", start: celery.start, round: 240, jobs: true},
	{name: "rq", title: "RQ's commands", start: rq.start, round: 240, jobs: true},
	{name: "laravel", title: "Laravel's commands", start: laravel.start, round: 240, jobs: true, colocates: true},
	{name: "bullmq", title: "BullMQ", start: startBullMQ, round: 240, jobs: true},
	{name: "script-keys", title: "script that counts 500 sets", start: requests(countSets), stored: smallSets, round: 10, clients: 1},
	{name: "script-reply", title: "script that returns 100 KB", start: requests(readSession), stored: sessions, round: 400},
	{name: "large", title: "SET of 100 KB", start: requests(setLarge), round: 400, clients: 10},
}

func workloadNames() (names []string) {
	for _, w := range workloads {
		names = append(names, w.name)
	}
	return names
}

func workloadOf(name string) workload { return workloads[slices.Index(workloadNames(), name)] }

func (w workload) clientCount(p plan, c *harness.Cluster) int {
	if w.jobs {
		return 2 * p.workers * p.queues
	}
	return cmp.Or(w.clients, p.conns*len(c.Nodes))
}

// prepare writes the keys that the workload reads.
func (w workload) prepare(c *harness.Cluster) error {
	if w.stored == nil {
		return nil
	}
	conn := &harness.Client{Addr: c.Nodes[0].Client}
	defer conn.Close()
	for pipeline := range slices.Chunk(w.stored(), 500) {
		if _, err := lastReply(conn, pipeline); err != nil {
			return fmt.Errorf("store the keys of %s: %w", w.name, err)
		}
	}
	return nil
}

// requests has each client send one request after the other.
func requests(next func() request) func(*traffic, []route) error {
	return closedLoop(next, (*traffic).sender)
}

// pipelines is requests without MULTI and EXEC.
func pipelines(next func() request) func(*traffic, []route) error {
	return closedLoop(next, (*traffic).pipelineSender)
}

func closedLoop(next func() request, senderOf func(*traffic, route) sender) func(*traffic, []route) error {
	return func(t *traffic, clients []route) error {
		var begun atomic.Int64
		for _, r := range clients {
			send := senderOf(t, r)
			t.repeat(func() error {
				if begun.Add(1) > t.operations {
					return errFinished
				}
				_, err := send(next()...)
				if err == nil {
					t.done.Add(1)
				}
				return err
			})
		}
		return nil
	}
}

func randomKey(prefix string, keys int) string { return prefix + strconv.Itoa(rand.N(keys)) }

// command draws a command on width random keys, each followed by the value, if any.
func command(name string, width, keys int, value ...string) func() request {
	return func() request {
		args := []string{name}
		for range width {
			args = append(args, randomKey("key:", keys))
			args = append(args, value...)
		}
		return request{args}
	}
}

func smallStrings() (writes [][]string) {
	for i := range storedKeys {
		writes = append(writes, []string{"SET", fmt.Sprint("key:", i), payload})
	}
	return writes
}

func mostlyMGet() request {
	if rand.N(10) == 0 {
		return request{{"SET", randomKey("key:", storedKeys), payload}}
	}
	return command("MGET", 10, storedKeys)()
}

func getsAndSets() (r request) {
	for range 12 {
		r = append(r, []string{"GET", randomKey("key:", storedKeys)})
	}
	for range 4 {
		r = append(r, []string{"SET", randomKey("key:", storedKeys), payload})
	}
	return r
}

func storeSession(key string) []string {
	args := []string{"HSET", key}
	for field := range 12 {
		args = append(args, fmt.Sprint("field", field), payload[:16])
	}
	return args
}

func smallHashes() (writes [][]string) {
	for i := range storedHashes {
		writes = append(writes, storeSession(fmt.Sprint("user:", i)))
	}
	return writes
}

// useSession reads a hash in 16 of 20 cases, changes a field in 3, and writes it anew in 1.
func useSession() request {
	key := randomKey("user:", storedHashes)
	switch n := rand.N(20); {
	case n < 16:
		return request{{"HGETALL", key}}
	case n < 19:
		return request{{"HINCRBY", key, "visits", "1"}}
	}
	return request{{"DEL", key}, storeSession(key), {"EXPIRE", key, "3600"}}
}

func fourSets() (r request) {
	for range 4 {
		r = append(r, []string{"SET", randomKey("key:", wideKeys), payload, "PX", "3600000"})
	}
	return r
}

// mixedWrites have results that depend on what is stored.
func mixedWrites() request {
	hash := randomKey("hash:", wideKeys)
	return request{
		{"HSET", hash, "field", payload},
		{"EXPIRE", hash, "3600"},
		{"INCR", randomKey("counter:", wideKeys)},
		{"SADD", randomKey("set:", wideKeys), "member"},
	}
}

func smallSets() (writes [][]string) {
	for i := range countedSets {
		name := fmt.Sprint("tag:", i)
		writes = append(writes, []string{"SADD", name, "a", "b", "c"}, []string{"SADD", "tags", name})
	}
	return writes
}

func countSets() request {
	const script = `local members = 0
for _, name in ipairs(redis.call('smembers', KEYS[1])) do
  members = members + redis.call('scard', name)
end
return members`
	return request{{"EVAL", script, "1", "tags"}}
}

// largeValue is random, so that compression hides no bytes.
func largeValue() string {
	value := make([]byte, 0, largeBytes)
	for len(value) < largeBytes {
		value = binary.LittleEndian.AppendUint64(value, rand.Uint64())
	}
	return string(value)
}

func sessions() (writes [][]string) {
	for i := range largeKeys {
		writes = append(writes, []string{"HSET", fmt.Sprint("session:", i), "data", largeValue()})
	}
	return writes
}

// readSession writes a few bytes, and has a large reply.
func readSession() request {
	const script = `redis.call('expire', KEYS[1], 3600)
return redis.call('hget', KEYS[1], 'data')`
	return request{{"EVAL", script, "1", randomKey("session:", largeKeys)}}
}

func setLarge() request { return request{{"SET", randomKey("large:", wideKeys), largeValue()}} }
