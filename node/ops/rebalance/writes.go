package rebalance

import (
	"context"
	"time"

	"shardkv/ctrler/planner"
	"shardkv/internal/transport"
	"shardkv/node/peers/peercall"
	"shardkv/node/router/commits"
)

var totalsCall = peercall.New(transport.KindWriteTotals, peercall.Empty, peercall.JSON[commits.Totals]())

// writes is what the nodes have reported of their writes.
type writes struct {
	mix    planner.WriteMix
	totals map[string]commits.Totals // by node; never changed
	at     time.Time
}

// collectWrites adds a round of reports if one is due.
func (s *Service) collectWrites(ctx context.Context, last writes) writes {
	if time.Since(last.at) < linksEvery {
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	now := time.Now()
	return last.next(totalsCall.AskAll(ctx, s.cfg.Net, s.cfg.Peers.Table().LiveNodes(), peercall.None{}), now)
}

// next leaves out the nodes that have missed a round or restarted.
func (w writes) next(totals map[string]commits.Totals, now time.Time) writes {
	var all, spanning float64
	for node, t := range totals {
		if before, known := w.totals[node]; known && t.Writes >= before.Writes && t.Spanning >= before.Spanning {
			all += float64(t.Writes - before.Writes)
			spanning += float64(t.Spanning - before.Spanning)
		}
	}
	seconds := now.Sub(w.at).Seconds()
	return writes{w.mix.Next(all/seconds, spanning/seconds), totals, now}
}

func (s *Service) serveTotals(context.Context, string, peercall.None) (commits.Totals, error) {
	return s.commits.Totals(), nil
}
