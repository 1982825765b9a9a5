package feeds

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	lagDesc     = describe("lag_seconds", "The age of the oldest event that has not reached a feed's stream, in the groups that this node leads.")
	backlogDesc = describe("backlog_bytes", "The events that have not reached a feed's stream, in the groups that this node leads.")
	entriesDesc = describe("entries_total", "Entries that a feed's stream has got. Only the leader of its group has this.")
	resetsDesc  = describe("resets_total", "Resets among those entries.")
)

// The label is the feed's ID, since the metrics need no login and must name no key.
func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("shardkv_feed_"+name, help, []string{"feed"}, nil)
}

// Describe implements prometheus.Collector.
func (*Service) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{lagDesc, backlogDesc, entriesDesc, resetsDesc} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	led := s.cfg.Led()
	for _, f := range s.Settings().Feeds {
		sum := led.sum(f)
		id := strconv.FormatUint(f.ID, 10)
		out <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, sum.LagSeconds, id)
		out <- prometheus.MustNewConstMetric(backlogDesc, prometheus.GaugeValue, float64(sum.Backlog), id)
		if sum.Entries > 0 {
			out <- prometheus.MustNewConstMetric(entriesDesc, prometheus.CounterValue, float64(sum.Entries), id)
			out <- prometheus.MustNewConstMetric(resetsDesc, prometheus.CounterValue, float64(sum.Resets), id)
		}
	}
}
