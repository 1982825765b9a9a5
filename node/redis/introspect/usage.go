package introspect

import (
	"fmt"
	"os"
	runtimemetrics "runtime/metrics"
	"strconv"
	"sync"
	"syscall"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/redis/reply"
)

// memory reports the Go heap and, where the kernel tells them, the resident set and the RAM.
func memory(limit int64, policy string) []Field {
	heap := []runtimemetrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	runtimemetrics.Read(heap)
	var mapped uint64 // the runtime keeps the addresses that it has once needed
	for _, class := range heap {
		mapped += class.Value.Uint64()
	}
	var fields []Field
	add := func(name string, bytes uint64) {
		fields = append(fields, Field{name, strconv.FormatUint(bytes, 10)}, Field{name + "_human", human(bytes)})
	}
	add("used_memory", heap[0].Value.Uint64())
	var size, resident, kilobytes uint64
	statm, _ := os.ReadFile("/proc/self/statm") // Linux only
	if _, err := fmt.Sscan(string(statm), &size, &resident); err == nil {
		add("used_memory_rss", resident*uint64(os.Getpagesize()))
	}
	add("used_memory_peak", mapped)
	meminfo, _ := os.ReadFile("/proc/meminfo")
	if _, err := fmt.Sscanf(string(meminfo), "MemTotal: %d kB", &kilobytes); err == nil {
		add("total_system_memory", kilobytes<<10)
	}
	add("maxmemory", uint64(limit))
	return append(fields, Field{"maxmemory_policy", policy})
}

// human prints a size as Redis does.
func human(bytes uint64) string {
	if bytes < 1024 {
		return strconv.FormatUint(bytes, 10) + "B"
	}
	size, units := float64(bytes)/1024, "KMGTPE"
	for size >= 1024 {
		size, units = size/1024, units[1:]
	}
	return fmt.Sprintf("%.2f%c", size, units[0])
}

func cpu() []Field {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return nil
	}
	seconds := func(t syscall.Timeval) string { return fmt.Sprintf("%d.%06d", t.Sec, t.Usec) }
	return []Field{{"used_cpu_sys", seconds(usage.Stime)}, {"used_cpu_user", seconds(usage.Utime)}}
}

// totals are the counters of INFO stats. The metrics share them and must not fall, so
// CONFIG RESETSTAT only moves the origin.
type totals struct {
	mu     sync.Mutex
	origin map[string]int64

	sampledAt      time.Time
	sampled, speed int64 // commands until then, and per second before
}

func (n *Node) counters(in Info) map[string]int64 {
	return map[string]int64{
		"total_connections_received": n.config.Clients.Admitted.Load(), "total_commands_processed": n.Stats.received.Load(),
		"total_error_replies": n.Stats.errors.Load(), "expired_keys": in.Expired, "keyspace_hits": in.Hits, "keyspace_misses": in.Misses,
		"pubsub_dropped_messages": n.config.Broker.Dropped(), "pubsub_gap_disconnections": n.config.Broker.Disconnected(),
	}
}

// sinceReset returns a function that gives the counters as fields.
func (t *totals) sinceReset(counters map[string]int64) func(name string) Field {
	t.mu.Lock()
	defer t.mu.Unlock()
	origin := t.origin
	return func(name string) Field { return Field{name, number(max(counters[name]-origin[name], 0))} }
}

// rate returns the commands per second since an earlier call, at least a second ago.
func (t *totals) rate(commands int64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if elapsed := time.Since(t.sampledAt); elapsed >= time.Second {
		t.speed = int64(float64(max(commands-t.sampled, 0)) / elapsed.Seconds())
		t.sampledAt, t.sampled = time.Now(), commands
	}
	return t.speed
}

func (r request) configResetStat() kv.Reply {
	for _, s := range r.Stats.commands {
		s.latency.reset()
		s.micros.Store(0)
		s.rejected.Store(0)
		s.failed.Store(0)
	}
	r.Stats.byCode.reset()
	counters := r.counters(r.config.Info())
	r.totals.mu.Lock()
	defer r.totals.mu.Unlock()
	r.totals.origin = counters
	return reply.OK
}
