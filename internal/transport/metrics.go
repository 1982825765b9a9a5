package transport

import (
	"strconv"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

var callsDesc = prometheus.NewDesc("shardkv_peer_calls_total",
	"Calls to other nodes, apart from Raft's, by the number of their kind.", []string{"kind"}, nil)

// callCounts counts the calls of each Kind.
type callCounts [256]atomic.Uint64

// Metrics returns the counts of this node's calls.
func (t *Transport) Metrics() prometheus.Collector { return &t.calls }

func (c *callCounts) Describe(ch chan<- *prometheus.Desc) { ch <- callsDesc }

func (c *callCounts) Collect(ch chan<- prometheus.Metric) {
	for kind := range c {
		if n := c[kind].Load(); n > 0 {
			ch <- prometheus.MustNewConstMetric(callsDesc, prometheus.CounterValue, float64(n), strconv.Itoa(kind))
		}
	}
}
