package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
)

// Keyspace has the counters that INFO shows too.
type Keyspace struct{ Hits, Misses, Expired atomic.Int64 }

// LookedUp adds the lookups of reads that this node executed.
func (k *Keyspace) LookedUp(l kv.Lookups) {
	if l.Hits > 0 {
		k.Hits.Add(l.Hits)
	}
	if l.Misses > 0 {
		k.Misses.Add(l.Misses)
	}
}

func (k *Keyspace) register(r *prometheus.Registry) {
	add := func(n *atomic.Int64, name, help string) {
		opts := prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}
		r.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(n.Load()) }))
	}
	add(&k.Hits, "keyspace_hits_total", "Keys that reads executed on this node found.")
	add(&k.Misses, "keyspace_misses_total", "Keys that reads executed on this node did not find.")
	add(&k.Expired, "expired_keys_total", "Expired keys that groups deleted while this node led them.")
}
