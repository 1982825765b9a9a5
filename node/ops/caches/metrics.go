package caches

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/cache"
	"shardkv/internal/kv"
)

var (
	sizeDesc    = describe("size_bytes", "The size that a cache may have in the whole cluster.")
	usedDesc    = describe("used_bytes", "The names and values of a cache in the groups that this node leads.")
	evictedDesc = describe("evicted_keys_total", "Keys that groups evicted while this node led them.")
	hitsDesc    = describe("hits_total", "Keys of a cache that reads executed on this node found.")
	missesDesc  = describe("misses_total", "Keys of a cache that reads executed on this node did not find.")
)

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("shardkv_cache_"+name, help, []string{"db"}, nil)
}

// Describe implements prometheus.Collector.
func (*Service) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{sizeDesc, usedDesc, evictedDesc, hitsDesc, missesDesc} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	own := s.ownUse(s.Settings())
	for _, c := range own.Settings.List {
		send := func(desc *prometheus.Desc, kind prometheus.ValueType, value int64) {
			out <- prometheus.MustNewConstMetric(desc, kind, float64(value), strconv.Itoa(kv.DBNumber(c.DB)))
		}
		var used int64
		for _, g := range own.Led {
			used += cache.Find(g.Caches, c.DB).Bytes
		}
		send(sizeDesc, prometheus.GaugeValue, c.Size)
		send(usedDesc, prometheus.GaugeValue, used)
		send(evictedDesc, prometheus.CounterValue, s.cfg.Counters.DBs[c.DB].Evicted.Load())
		send(hitsDesc, prometheus.CounterValue, own.Hits[c.DB])
		send(missesDesc, prometheus.CounterValue, own.Misses[c.DB])
	}
}
