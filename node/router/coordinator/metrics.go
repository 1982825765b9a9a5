package coordinator

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/txn"
)

type metrics struct {
	*writeCounts
	outcomes, results, wide *prometheus.CounterVec
	recovered               prometheus.Counter
	stuck                   prometheus.Gauge
}

func newMetrics() *metrics {
	opts := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Namespace: "shardkv", Name: name, Help: help}
	}
	return &metrics{
		writeCounts: newWriteCounts(),
		outcomes:    prometheus.NewCounterVec(opts("transactions_total", "Transactions that this node ran, for its clients or forwarded: ok, refused or unknown."), []string{"outcome"}),
		results:     prometheus.NewCounterVec(opts("transaction_attempts_total", "Attempts, each of one or more transactions: read_only, one_phase, two_phase, conflict, busy or failed. two_phase counts each transaction."), []string{"result"}),
		wide:        prometheus.NewCounterVec(opts("wide_batches_total", "EXECs and runs of commands that this node sent as one batch over a group's shards: ok, refused or unknown."), []string{"outcome"}),
		recovered:   prometheus.NewCounter(opts("transaction_recovered_records_total", "Intents and decisions that this node finished for their coordinator.")),
		stuck:       prometheus.NewGauge(prometheus.GaugeOpts(opts("transaction_stuck_records", "Intents and decisions that this node has tried and failed to finish."))),
	}
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{m.outcomes, m.results, m.wide, m.recovered, m.stuck, m.sent, m.refused}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range m.all() {
		c.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	for _, c := range m.all() {
		c.Collect(ch)
	}
}

func (m *metrics) countOutcome(err error) {
	m.outcomes.WithLabelValues(outcomeLabel(err)).Inc()
}

func outcomeLabel(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, txn.ErrInDoubt):
		return "unknown"
	}
	return "refused"
}

// attempt is a txn.Attempt or a txn.SharedCommit that has ended.
type attempt interface {
	Distributed() bool
	Logged() bool
}

func (m *metrics) countAttempt(a attempt, transactions int, err error) {
	result := "read_only"
	count := 1
	switch {
	case errors.Is(err, txn.ErrConflict):
		result = "conflict"
	case errors.Is(err, txn.ErrBusy), errors.Is(err, txn.ErrBehind):
		result = "busy"
	case err != nil:
		result = "failed"
	case a.Distributed():
		result = "two_phase"
		count = transactions
	case a.Logged():
		result = "one_phase"
	}
	m.results.WithLabelValues(result).Add(float64(count))
}
