package overload

import (
	"fmt"
	"hash/maphash"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Class separates the requests to a group that must not wait for each other.
type Class uint16

const (
	Unmetered Class = iota // a message that may take long without any load
	Queries                // a message of transactions, which counts for both of the following
	Reads
	Writes
	Forwards // transactions that are sent to run at their leader; see Controller.Limits
	firstCache
	firstKey = firstCache + 256

	keyClasses = 64
)

var keySeed = maphash.MakeSeed()

// ForwardsOf returns the Class of the Forwards that queue for one key at their leader. A few keys share it.
func ForwardsOf(key kv.Key) Class {
	return firstKey + Class(maphash.String(keySeed, key.Name)%keyClasses)
}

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
	timeout    time.Duration
	yield      func()   // runtime.Gosched, except in tests
	gates      sync.Map // gateKey -> *gate
	waiting    prometheus.Gauge
	refusals   *losses
	hangUps    *losses
	lastHangUp atomic.Pointer[hangUp] // see crowd.go
}

// New returns the Controller of a node whose clients wait for timeout.
func New(timeout time.Duration) *Controller {
	return &Controller{
		timeout: timeout,
		yield:   runtime.Gosched,
		waiting: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "shardkv_admission_waiting_requests", Help: "Requests that wait for their turn in a busy group.",
		}),
		refusals: newLosses("shardkv_admission_refusals_total", "Requests that got -TRYAGAIN since a group was overloaded."),
		hangUps:  newLosses("shardkv_admission_hang_ups_total", "Requests whose clients hung up while a group was overloaded."),
	}
}

func (c *Controller) gate(key gateKey) *gate {
	if g, ok := c.gates.Load(key); ok {
		return g.(*gate)
	}
	g := &gate{controller: c}
	g.rest()
	stored, _ := c.gates.LoadOrStore(key, g)
	return stored.(*gate)
}

// NoteWait records that a request was kept waiting behind a gate, and not in a message.
func (c *Controller) NoteWait(group shard.GID, class Class, wait time.Duration) {
	c.gate(gateKey{group, class}).noteWait(wait)
}

// Overloaded says whether a gate has lately had its limit lowered. Requests also wait for a group
// that is only slow, until its limit has grown.
func (c *Controller) Overloaded(group shard.GID, class Class) bool {
	return c.gate(gateKey{group, class}).overloaded()
}

// Limits says whether a gate is overloaded or has waiters. Only then do Forwards pass theirs. Each
// is one message, whose latency includes its run time and its waits for locks, so slow or blocked scripts would hold up the others.
func (c *Controller) Limits(group shard.GID, class Class) bool {
	g := c.gate(gateKey{group, class})
	return g.queued.Load() > 0 || g.overloaded()
}

// Warnings tells for which groups a node has lately lost requests.
func (c *Controller) Warnings(node string) (warnings []string) {
	const advice = "in the last minute: lower the load, or add hosts"
	if groups := c.refusals.recentGroups(); groups != "" {
		warnings = append(warnings, fmt.Sprintf("%s has refused work for overloaded groups (%s) %s", node, groups, advice))
	}
	if groups := c.hangUps.recentGroups(); groups != "" {
		warnings = append(warnings, fmt.Sprintf("clients of %s have given up waiting for overloaded groups (%s) %s", node, groups, advice))
	}
	return warnings
}

// Describe implements prometheus.Collector.
func (c *Controller) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, ch) }

// Collect implements prometheus.Collector.
func (c *Controller) Collect(ch chan<- prometheus.Metric) {
	c.waiting.Collect(ch)
	c.refusals.total.Collect(ch)
	c.hangUps.total.Collect(ch)
}
