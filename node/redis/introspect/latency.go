package introspect

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/node/redis/reply"
)

// latencyBuckets reach 36 minutes. Bucket i counts the calls that took up to 2^i microseconds.
const latencyBuckets = 32

// latencies counts the calls of a command by how long they took.
type latencies [latencyBuckets]atomic.Int64

func (l *latencies) add(calls int, micros int64) {
	bucket := bits.Len64(uint64(max(micros, 1) - 1))
	l[min(bucket, latencyBuckets-1)].Add(int64(calls))
}

// cumulative returns the calls up to the end of each bucket. The last is the number of all calls.
func (l *latencies) cumulative() (counts [latencyBuckets]int64) {
	var sum int64
	for i := range l {
		sum += l[i].Load()
		counts[i] = sum
	}
	return counts
}

func (l *latencies) calls() int64 { return l.cumulative()[latencyBuckets-1] }

func (l *latencies) reset() {
	for i := range l {
		l[i].Store(0)
	}
}

// percentile interpolates within a bucket, and returns microseconds.
func percentile(counts [latencyBuckets]int64, percent float64) float64 {
	rank := percent / 100 * float64(counts[latencyBuckets-1])
	var below, start float64
	for i, count := range counts {
		end := float64(int64(1) << i)
		if float64(count) >= rank {
			return start + (end-start)*(rank-below)/(float64(count)-below)
		}
		below = float64(count)
		start = end
	}
	return start
}

// latencySection is INFO latencystats.
func (s *Stats) latencySection() Section {
	section := Section{Name: "Latencystats"}
	for _, name := range slices.Sorted(maps.Keys(s.commands)) {
		if counts := s.commands[name].latency.cumulative(); counts[latencyBuckets-1] > 0 {
			value := fmt.Sprintf("p50=%.3f,p99=%.3f,p99.9=%.3f", percentile(counts, 50), percentile(counts, 99), percentile(counts, 99.9))
			section.Fields = append(section.Fields, Field{"latency_percentiles_usec_" + name, value})
		}
	}
	return section
}

// latencyHistogram is LATENCY HISTOGRAM [command …]. A command's name includes its subcommands.
func (r request) latencyHistogram() kv.Reply {
	wanted := map[string]bool{}
	for _, name := range r.args[2:] {
		wanted[strings.ToLower(string(name))] = true
	}
	var commands []kv.Reply
	for _, name := range slices.Sorted(maps.Keys(r.Stats.commands)) {
		container, _, _ := strings.Cut(name, "|")
		if len(wanted) > 0 && !wanted[name] && !wanted[container] {
			continue
		}
		var buckets []kv.Reply
		var calls int64
		for i, count := range r.Stats.commands[name].latency.cumulative() {
			if count > calls {
				buckets = append(buckets, reply.Int(int64(1)<<i), reply.Int(count))
			}
			calls = count
		}
		if calls > 0 {
			histogram := reply.Map(reply.Text("calls"), reply.Int(calls), reply.Text("histogram_usec"), reply.Map(buckets...))
			commands = append(commands, reply.Text(name), histogram)
		}
	}
	return reply.Map(commands...)
}

// latencyEvents is LATENCY LATEST and HISTORY. There is no latency monitor, so they answer as
// Redis does while its own is off, which is its default.
func (request) latencyEvents() kv.Reply { return kv.ArrayOf() }

func (request) latencyReset() kv.Reply { return reply.Int(0) }
