package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/node/router"
	"shardkv/node/router/reads"
)

// Reads registers what is counted of the reads of this node's clients.
func (s *Set) Reads() router.Metrics {
	read := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "reads_total", Help: "Reads of this node's clients by how they were executed: by the leader on this node, forwarded, " +
			"by a follower on this node (linearizable), or stale within client.max_staleness (READONLY).",
	}, []string{"way"})
	stale := prometheus.NewHistogram(prometheus.HistogramOpts{
		Namespace: namespace, Name: "stale_read_age_seconds", Help: "How old, at most, the state was that READONLY reads were executed on.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 16),
	})
	s.Registry.MustRegister(read, stale)
	var ways [reads.WayLabels]prometheus.Counter
	for way := range reads.WayLabels {
		ways[way] = read.WithLabelValues(way.String())
	}
	return router.Metrics{
		Read:  func(way reads.WayLabel, reads int) { ways[way].Add(float64(reads)) },
		Stale: func(age time.Duration) { stale.Observe(age.Seconds()) },
	}
}
