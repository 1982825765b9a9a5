package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"shardkv/ctrler"
	"shardkv/group"
	"shardkv/internal/base/logqueue"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

// Set is what a node counts beside its client commands.
type Set struct {
	propose, store, apply, probe       *prometheus.HistogramVec
	checkpoint, spill, pause           *prometheus.HistogramVec
	entries, installed, pulled, again  *prometheus.CounterVec
	refused                            *prometheus.CounterVec
	passes, partial, read, differences *prometheus.CounterVec
	scrubs                             *prometheus.CounterVec
	retried, moved, pulling, learned   *prometheus.CounterVec

	Keyspace Keyspace
	Registry *prometheus.Registry
	rate     *prometheus.GaugeVec
}

// New registers the node's metrics; names follow Prometheus's conventions.
func New() *Set {
	s := &Set{
		Registry:    prometheus.NewRegistry(),
		propose:     latency("raft_commit_seconds", "Time from proposing an entry to its result, on leaders."),
		store:       latency("raft_store_seconds", "Time of one append to the log, fsync included."),
		apply:       latency("raft_apply_seconds", "Time of applying one batch of entries to the store."),
		probe:       latency("raft_read_index_seconds", "Time of confirming one linearizable read index."),
		checkpoint:  latency("store_checkpoint_seconds", "Time of making the applied state durable, the spill included."),
		spill:       latency("store_spill_seconds", "Time of writing a memtable as a table."),
		pause:       latency("shard_move_pause_seconds", "Time for which a shard that moved to the group was served by nobody."),
		entries:     counter("raft_entries_applied_total", "Log entries applied."),
		installed:   counter("raft_snapshot_received_bytes_total", "Bytes of snapshots installed."),
		pulled:      counter("shard_pull_bytes_total", "Bytes of shards pulled and taken."),
		again:       counter("shard_pull_again_bytes_total", "Bytes of shards that came and were not taken, so that they are sent again."),
		passes:      counter("compare_passes_total", "Comparisons of all replicas of a group that its leader has completed, with every replica heard."),
		partial:     counter("compare_incomplete_spans_total", "Pieces of a group that its leader compared without hearing every replica."),
		read:        counter("compare_read_bytes_total", "Bytes of rows that replicas read in order to be compared."),
		refused:     counter("group_refused_commands_total", "Commands answered -OOM for want of disk space."),
		retried:     counter("group_retried_commands_total", "Commands that had been executed before and were answered from the dedup table."),
		moved:       counter("group_retried_moved_commands_total", "Those of group_retried_commands_total that another group had executed, before the shard moved here."),
		pulling:     counter("group_snapshot_pulling_shards_total", "Shards that were being pulled when a snapshot with them was installed."),
		learned:     counter("group_snapshot_configs_total", "Configs that a replica took over with a snapshot instead of one by one."),
		scrubs:      counter("store_scrubs_total", "Times that every table of the replica's store was read and found whole."),
		differences: counter("compare_differences_total", "Differences between replicas that their leader found twice."),
	}
	s.rate = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Namespace: namespace, Name: "shard_pull_rate_bytes", Help: "Bytes per second that pull_rate = \"auto\" last allowed the pulls of the group; 0 is a pause.",
	}, byGroup)
	s.Registry.MustRegister(s.propose, s.store, s.apply, s.probe, s.checkpoint, s.spill, s.pause, s.entries, s.installed, s.pulled, s.again, s.refused,
		s.passes, s.partial, s.read, s.differences, s.scrubs, s.retried, s.moved, s.pulling, s.learned, s.rate,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	s.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Namespace: namespace, Name: "log_lines_dropped_total", Help: "Lines of the process's log that were lost, because its output was full or closed.",
	}, func() float64 { return float64(logqueue.Dropped.Load()) }))
	s.Keyspace.register(s.Registry)
	return s
}

const namespace = "shardkv"

// byGroup is the label of everything counted per Raft group; 0 is the ctrler.
var byGroup = []string{"group"}

func latency(name, help string) *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: namespace, Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
	}, byGroup)
}

func counter(name, help string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, byGroup)
}

func label(gid shard.GID) string { return strconv.FormatUint(uint64(gid), 10) }

// raft counts for one Raft group; led is told when its leader changes.
func (s *Set) raft(gid shard.GID, led func()) consensus.Metrics {
	l := label(gid)
	propose, store, apply := s.propose.WithLabelValues(l), s.store.WithLabelValues(l), s.apply.WithLabelValues(l)
	probe, checkpoint := s.probe.WithLabelValues(l), s.checkpoint.WithLabelValues(l)
	entries, installed := s.entries.WithLabelValues(l), s.installed.WithLabelValues(l)
	return consensus.Metrics{
		Proposed: func(took time.Duration, _ int, err error) {
			if err == nil {
				propose.Observe(took.Seconds())
			}
		},
		Stored: func(took time.Duration, _, _ int) { store.Observe(took.Seconds()) },
		Applied: func(took time.Duration, n int) {
			apply.Observe(took.Seconds())
			entries.Add(float64(n))
		},
		Probed: func(took time.Duration, _ int, err error) {
			if err == nil {
				probe.Observe(took.Seconds())
			}
		},
		Checkpointed: func(took time.Duration, _ consensus.Meta) { checkpoint.Observe(took.Seconds()) },
		Installed:    func(_ time.Duration, bytes int64) { installed.Add(float64(bytes)) },
		Led:          led,
	}
}

// Ctrler adds the callbacks that count to the configuration of a ctrler replica.
func (s *Set) Ctrler(c *ctrler.Config, leaderChanged func()) {
	c.Metrics, c.Scrubbed = s.raft(0, leaderChanged), s.scrubs.WithLabelValues(label(0)).Inc
}

// Group does the same for the replica of a group.
func (s *Set) Group(c *group.Config, leaderChanged func()) {
	l := label(c.Machine.GID)
	inc := func(v *prometheus.CounterVec) func() { return v.WithLabelValues(l).Inc }
	add := func(v *prometheus.CounterVec) func(int) {
		counter := v.WithLabelValues(l)
		return func(n int) { counter.Add(float64(n)) }
	}
	both := func(f, g func(int)) func(int, int) { return func(a, b int) { f(a); g(b) } }
	c.Consensus.Metrics = s.raft(c.Machine.GID, leaderChanged)
	c.LookedUp, c.Expired = s.Keyspace.LookedUp, func(keys int) { s.Keyspace.Expired.Add(int64(keys)) }
	c.Evicted = func(db uint8, keys int) { s.Keyspace.DBs[db].Evicted.Add(int64(keys)) }
	c.Refused, c.Scrubbed = add(s.refused), inc(s.scrubs)
	c.Retried, c.Copied = both(add(s.retried), add(s.moved)), both(add(s.pulling), add(s.learned))
	c.Compare.Read, c.Compare.Differed = add(s.read), inc(s.differences)
	c.Compare.Passed, c.Compare.Missed = inc(s.passes), inc(s.partial)

	flush, rate := s.spill.WithLabelValues(l), s.rate.WithLabelValues(l)
	c.Store.Spilled = func(took time.Duration) { flush.Observe(took.Seconds()) }
	c.Pulled.Paced = func(bytesPerSecond int64) { rate.Set(float64(bytesPerSecond)) }
	pause := s.pause.WithLabelValues(l)
	c.Pulled.Paused = func(d time.Duration) { pause.Observe(d.Seconds()) }
	pulled := map[bool]func(int){true: add(s.pulled), false: add(s.again)}
	c.Pulled.Pulled = func(bytes int, taken bool) { pulled[taken](bytes) }
}
