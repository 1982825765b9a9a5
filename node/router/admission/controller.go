package admission

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const (
	// maxTarget keeps the steps of a transaction well within the 2 s after which its locks are taken for abandoned.
	maxTarget = 200 * time.Millisecond
	// warnFor is how long status tells of a refusal.
	warnFor = time.Minute
)

// Class separates the requests to a group that must not wait for each other.
type Class uint16

const (
	Unmetered Class = iota // a message that may take long without any load
	Queries                // a message of transactions, which counts for both of the following
	Reads
	Writes
	Forwards // transactions that are sent to run at their leader
	firstCache
)

// WritesToCache returns the Class of writes that may wait for the eviction of a cache.
func WritesToCache(db uint8) Class { return firstCache + Class(db) }

// WritesTo returns the Class of writes that may add to some caches, or to none.
func WritesTo(caches kv.DBSet) Class {
	if caches != (kv.DBSet{}) {
		for db := range caches.All() {
			return WritesToCache(db)
		}
	}
	return Writes
}

type gateKey struct {
	group shard.GID
	class Class
}

// Controller has the gates of a node. It is also a prometheus.Collector.
type Controller struct {
	timeout  time.Duration
	yield    func()   // runtime.Gosched, except in tests
	gates    sync.Map // gateKey -> *gate
	waiting  prometheus.Gauge
	refusals prometheus.Counter

	mu        sync.Mutex
	refusedAt map[shard.GID]time.Time
}

// New returns the Controller of a node whose clients wait for timeout.
func New(timeout time.Duration) *Controller {
	return &Controller{
		timeout:   timeout,
		yield:     runtime.Gosched,
		refusedAt: map[shard.GID]time.Time{},
		waiting: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "shardkv_admission_waiting_requests", Help: "Requests that wait for their turn in a busy group.",
		}),
		refusals: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "shardkv_admission_refusals_total", Help: "Requests that got -TRYAGAIN since a group was overloaded.",
		}),
	}
}

func (c *Controller) gate(key gateKey) *gate {
	if g, ok := c.gates.Load(key); ok {
		return g.(*gate)
	}
	g := &gate{controller: c}
	g.limit.Store(minLimit)
	g.meter.created = time.Now()
	g.tuner.limiter = limiter{target: min(maxTarget, c.timeout/10), ceiling: c.timeout / 2}
	g.shedder.patience = c.timeout * 3 / 4
	stored, _ := c.gates.LoadOrStore(key, g)
	return stored.(*gate)
}

func (c *Controller) noteRefusal(group shard.GID) {
	c.refusals.Inc()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusedAt[group] = time.Now()
}

// Warnings tells which groups a node has lately refused work for.
func (c *Controller) Warnings(node string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.refusedAt, func(_ shard.GID, at time.Time) bool { return time.Since(at) > warnFor })
	if len(c.refusedAt) == 0 {
		return nil
	}
	var groups []string
	for _, group := range slices.Sorted(maps.Keys(c.refusedAt)) {
		groups = append(groups, strconv.Itoa(int(group)))
	}
	return []string{fmt.Sprintf("%s has refused work for overloaded groups (%s) in the last minute: lower the load, or add hosts",
		node, strings.Join(groups, ", "))}
}

// Describe implements prometheus.Collector.
func (c *Controller) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, ch) }

// Collect implements prometheus.Collector.
func (c *Controller) Collect(ch chan<- prometheus.Metric) {
	c.waiting.Collect(ch)
	c.refusals.Collect(ch)
}
