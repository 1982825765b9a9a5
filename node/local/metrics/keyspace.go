package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
)

// Keyspace has the counters that INFO shows too.
type Keyspace struct {
	Expired atomic.Int64
	DBs     [kv.Databases + 1]struct{ Hits, Misses, Evicted atomic.Int64 }
}

// LookedUp adds the lookups of reads that this node executed.
func (k *Keyspace) LookedUp(l kv.Lookups) {
	for part := &l; part != nil; part = part.Next {
		if part.Hits > 0 {
			k.DBs[part.DB].Hits.Add(part.Hits)
		}
		if part.Misses > 0 {
			k.DBs[part.DB].Misses.Add(part.Misses)
		}
	}
}

// Hits returns those of all databases.
func (k *Keyspace) Hits() (n int64) {
	for db := range k.DBs {
		n += k.DBs[db].Hits.Load()
	}
	return n
}

// Misses returns those of all databases.
func (k *Keyspace) Misses() (n int64) {
	for db := range k.DBs {
		n += k.DBs[db].Misses.Load()
	}
	return n
}

func (k *Keyspace) register(r *prometheus.Registry) {
	add := func(count func() int64, name, help string) {
		opts := prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}
		r.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(count()) }))
	}
	add(k.Hits, "keyspace_hits_total", "Keys that reads executed on this node found.")
	add(k.Misses, "keyspace_misses_total", "Keys that reads executed on this node did not find.")
	add(k.Expired.Load, "expired_keys_total", "Expired keys that groups deleted while this node led them.")
}
