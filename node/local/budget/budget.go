package budget

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"
)

// Sizes of the Work pool. The smallest that a file may state holds the largest reply of one read.
const (
	DefaultWork = 256 << 20
	MinWork     = 64 << 20
)

// MaxRequest bounds the memory of a client's queued commands together with the one that is being
// read. 256 MiB in 131,072 commands fit.
const MaxRequest = 352 << 20

// LargestWork returns what one request may take of a Work pool of some size.
func LargestWork(size int64) int64 { return 2 * size }

// LargeShare returns what large leases may hold together of a pool of some size.
func LargeShare(size int64) int64 { return size / 8 * 5 }

// Limits are the sizes of the pools, in bytes.
type Limits struct {
	Clients, Work, Commands, Reads int64
	// Request is what memory.total lets one request take of Work; 0 = LargestWork.
	Request int64
}

// Largest returns what one request may take of the Work pool.
func (l Limits) Largest() int64 { return cmp.Or(l.Request, LargestWork(l.Work)) }

// Budget is the memory of one node, by stage. A nil pool has no limit, and so has the
// zero Budget. It is a prometheus.Collector.
type Budget struct {
	Clients  *Pool // requests, queued MULTIs, watches, subscriptions, unread replies and messages
	Work     *Pool // transactions, scripts, and replies until they are written
	Commands *Pool // writes on their way to a log
	Reads    *Pool // large replies that a replica builds, for any node
}

// New returns a budget of which nothing is used.
func New(l Limits) Budget {
	b := Budget{
		Clients: NewPool("client_output", l.Clients), Work: NewPool("work", l.Work),
		Commands: NewPool("commands", l.Commands), Reads: NewPool("reads", l.Reads),
	}
	b.Work.most = l.Largest() // the other stages have limits of their own on one request
	if l.Request != 0 {
		b.Work.exceeded = exceedsTotal(l.Request)
	}
	b.Commands.allowance = WriteAllowance
	return b
}

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("shardkv_memory_"+name, help, []string{"pool"}, nil)
}

var series = []struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(Stats) int64
}{
	{describe("limit_bytes", "Size of a pool of the memory budget."), prometheus.GaugeValue, func(s Stats) int64 { return s.Limit }},
	{describe("used_bytes", "Bytes taken from a pool. One request may overdraw it."), prometheus.GaugeValue, func(s Stats) int64 { return s.Used }},
	{describe("waiting", "Requests that wait for memory."), prometheus.GaugeValue, func(s Stats) int64 { return s.Waiting }},
	{describe("waits_total", "Times that a request had to wait for memory."), prometheus.CounterValue, func(s Stats) int64 { return s.Waits }},
	{describe("refusals_total", "Requests that were refused for lack of memory."), prometheus.CounterValue, func(s Stats) int64 { return s.Refusals }},
}

// Describe implements prometheus.Collector.
func (Budget) Describe(out chan<- *prometheus.Desc) {
	for _, s := range series {
		out <- s.desc
	}
}

// Collect implements prometheus.Collector.
func (b Budget) Collect(out chan<- prometheus.Metric) {
	for _, p := range []*Pool{b.Clients, b.Work, b.Commands, b.Reads} {
		if p == nil {
			continue
		}
		stats := p.Stats()
		for _, s := range series {
			out <- prometheus.MustNewConstMetric(s.desc, s.kind, float64(s.value(stats)), p.name)
		}
	}
}
