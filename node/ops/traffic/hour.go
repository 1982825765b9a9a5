package traffic

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/transport"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
)

// The last hour is kept in steps that begin at multiples of hourStep on the clock.
const (
	hourStep   = 10 * time.Second
	hourPoints = int(time.Hour / hourStep)
)

// hourCall asks a node for its last hour, newest first.
var hourCall = peercall.New(transport.KindTrafficHour, peercall.Empty, peercall.Gob[[]second]())

// hourHistory is a coarser and longer history.
type hourHistory struct {
	points []second // newest first

	// The open step.
	start   time.Time
	total   counts
	latency histogram
	seconds float64
}

// add adds an interval that ends now.
func (h *hourHistory) add(now time.Time, total counts, latency *histogram, seconds float64) {
	h.total = h.total.plus(total)
	h.latency.add(latency)
	h.seconds += seconds
	start := now.Round(time.Second).Truncate(hourStep)
	if h.start.IsZero() || start.Equal(h.start) {
		h.start = start
		return
	}
	point := second{Rates: h.total.per(h.seconds)}
	if h.latency != (histogram{}) {
		point.Latency = new(h.latency)
	}
	for range min(max(int(start.Sub(h.start)/hourStep), 1), hourPoints) { // several after a stall
		h.points = slices.Insert(h.points[:min(len(h.points), hourPoints-1)], 0, point)
	}
	*h = hourHistory{points: h.points, start: start}
}

func (t *Tracker) lastHour() []second {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.hour.points)
}

// Hour returns the last hour of all live nodes, oldest first.
func (s *Service) Hour(ctx context.Context) []api.TrafficPoint {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	end := time.Now().Truncate(hourStep)
	var reports []report
	for _, points := range hourCall.AskAll(ctx, s.net, s.table().LiveNodes(), peercall.None{}) {
		reports = append(reports, report{History: points})
	}
	return mergeHistories(reports, end, hourStep)
}
