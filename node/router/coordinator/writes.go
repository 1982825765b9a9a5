package coordinator

import (
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/commits"
)

// WayLabel tells the metrics how a write is sent to its groups; see node/router/DESIGN.md.
type WayLabel uint8

const (
	InBatch WayLabel = iota
	Alone
	InWideBatch
	InSpanningBatch
	Forwarded
	InChain
	InTransaction
	ways
)

var wayLabels = [ways]string{"batch", "alone", "wide", "spanning", "forwarded", "chain", "transaction"}

// The reasons for which a way hands a write to another.
const (
	ReasonLocked      = "locked"
	ReasonLimit       = "limit"
	ReasonUnavailable = "unavailable"
	ReasonOther       = "other"
)

// writeCounts counts the writes of a node's clients.
type writeCounts struct {
	sent, refused   *prometheus.CounterVec
	sentBy          [ways]prometheus.Counter // spares a plain write the lock of a lookup
	taken, spanning atomic.Int64
}

// Totals counts each write once, however many ways it has tried.
func (w *writeCounts) Totals() commits.Totals {
	return commits.Totals{Writes: w.taken.Load(), Spanning: w.spanning.Load()}
}

func newWriteCounts() *writeCounts {
	w := &writeCounts{
		sent: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "shardkv_writes_total",
			Help: "Writes of this node's clients by the way that they tried: batch, alone, wide, spanning, forwarded, chain or transaction. Commands that take effect together count once.",
		}, []string{"way"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "shardkv_write_refusals_total",
			Help: "Writes that a way did not execute and left to another try, by reason: locked, limit, unavailable or other.",
		}, []string{"way", "reason"}),
	}
	for way, label := range wayLabels {
		w.sentBy[way] = w.sent.WithLabelValues(label)
	}
	return w
}

// CountWrites counts writes that try a way.
func (w *writeCounts) CountWrites(way WayLabel, writes int) {
	if writes > 0 {
		w.sentBy[way].Add(float64(writes))
		w.taken.Add(int64(writes))
	}
}

// CountRefusal counts a write that needs another try.
func (w *writeCounts) CountRefusal(way WayLabel, reason string) {
	w.refused.WithLabelValues(wayLabels[way], reason).Inc()
	w.taken.Add(-1)
}

// countSpanning counts the writes of an attempt if it has committed in two phases.
func (w *writeCounts) countSpanning(a attempt, writes int, err error) {
	if err == nil && a.Distributed() {
		w.spanning.Add(int64(writes))
	}
}

// reasonOf explains the failure of an attempt.
func reasonOf(err error) string {
	switch {
	case contended(err), errors.Is(err, txn.ErrStuck), errors.Is(err, txn.ErrBehind):
		return ReasonLocked
	case kv.ErrorOf(err).Code.Retryable():
		return ReasonUnavailable
	case kv.ErrorOf(err).Code == kv.NoSpace:
		return ReasonLimit
	}
	return ReasonOther
}

// countRequest counts a transaction that has ended. A forwarded one counts at its client's node.
func (w *writeCounts) countRequest(r Request, err error) {
	switch {
	case r.ReadOnly, r.Receipt != nil:
	case !r.NoRetry:
		w.CountWrites(InTransaction, 1)
	default:
		w.CountWrites(InChain, 1)
		if err != nil && !errors.Is(err, txn.ErrInDoubt) {
			w.CountRefusal(InChain, reasonOf(err))
		}
	}
}
