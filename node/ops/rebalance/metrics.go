package rebalance

import (
	"github.com/prometheus/client_golang/prometheus"

	"shardkv/ctrler/planner"
)

var (
	stepsDesc  = prometheus.NewDesc("shardkv_plan_steps", "Steps of the plan that are running or waiting, at the ctrler's leader.", []string{"state"}, nil)
	stuckDesc  = prometheus.NewDesc("shardkv_plan_stuck_steps", "Waiting steps that lack a host, a leader or progress, at the ctrler's leader.", nil, nil)
	pausedDesc = prometheus.NewDesc("shardkv_plan_paused", "1 after rebalance pause, at the ctrler's leader.", nil, nil)
)

// Describe sends nothing, since only the ctrler's leader has these metrics.
func (*Service) Describe(chan<- *prometheus.Desc) {}

// Collect counts the steps of the present plan.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	c, r := s.leading()
	if c == nil {
		return
	}
	var running, waiting, paused float64
	in := s.input(c, r)
	plan := planner.Next(in)
	for _, step := range plan.Steps {
		if step.Waiting == "" {
			running++
		} else {
			waiting++
		}
	}
	if in.Layout.Paused {
		paused = 1
	}
	out <- prometheus.MustNewConstMetric(stepsDesc, prometheus.GaugeValue, running, "running")
	out <- prometheus.MustNewConstMetric(stepsDesc, prometheus.GaugeValue, waiting, "waiting")
	out <- prometheus.MustNewConstMetric(stuckDesc, prometheus.GaugeValue, float64(plan.Stuck))
	out <- prometheus.MustNewConstMetric(pausedDesc, prometheus.GaugeValue, paused)
}
