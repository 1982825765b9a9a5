package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/internal/standby"
	"shardkv/node/peers/topology"
)

// roleNewsLife is how long the news of a demotion or a promotion overrules the nodes' reports, which lag behind it.
const roleNewsLife = 5 * time.Second

type roleNews struct {
	closed bool
	heard  time.Time
}

// IsStandby says whether the cluster has closed shards, as far as this node has heard.
func (s *Service) IsStandby() bool {
	closed, _ := s.standbyPoint()
	return closed
}

// RefusesWalks is IsStandby, unless all closed groups wait for their confirmation. The leaders of those refuse walks themselves.
func (s *Service) RefusesWalks() bool {
	return s.IsStandby() && !onlyUnconfirmed(s.cfg.Peers.Table())
}

func onlyUnconfirmed(t *topology.Table) bool {
	points := closedPoints(t)
	return len(points) > 0 && slices.Max(points) == standby.UnconfirmedTime
}

// closedPoints returns the standby.State.PointTime of each group that has closed shards.
func closedPoints(t *topology.Table) (points []int64) {
	for _, replicas := range t.Holders {
		if len(replicas) == 0 {
			continue
		}
		newest := slices.MaxFunc(replicas, func(a, b topology.Held) int { return cmp.Compare(a.Applied, b.Applied) })
		if newest.Closed {
			points = append(points, newest.Point)
		}
	}
	return points
}

// standbyPoint also returns the time of the point that all shards have whole, or 0.
func (s *Service) standbyPoint() (closed bool, point int64) {
	if points := closedPoints(s.cfg.Peers.Table()); len(points) > 0 {
		closed = true
		point = slices.Min(points)
	}
	if news := s.roleNews.Load(); news != nil && time.Since(news.heard) < roleNewsLife {
		closed = news.closed
	}
	return closed, point
}

// Standby returns nil unless the cluster is one. It follows Report, which asks the other nodes what they have heard.
func (s *Service) Standby(ctx context.Context) *standby.Status {
	status := s.heardStatus()
	if status != nil && !status.Unconfirmed {
		ctx, cancel := context.WithTimeout(ctx, markerTimeout)
		defer cancel()
		states, _ := s.readRoles(ctx, s.allShards()) // A group that is down is a problem already.
		status.Problem = cmp.Or(states.Unfinished(), status.Problem)
	}
	return status
}

// heardStatus goes by the nodes' reports, and by the last word of `backup follow`.
func (s *Service) heardStatus() *standby.Status {
	closed, point := s.standbyPoint()
	if !closed {
		return nil
	}
	if point == standby.UnconfirmedTime {
		return &standby.Status{Unconfirmed: true, Problem: "the whole cluster was down, and its standby may have been promoted, so it stays closed: " +
			"start `shardkv backup follow` or read its log, or run `shardkv standby promote DEST`, which checks that; " +
			"if DEST is down and you know that the standby was not promoted, run `shardkv standby open`"}
	}
	heard, now := s.known().Points, s.cfg.Wall()
	status := &standby.Status{Problem: heard.Problem, Progress: heard.Progress}
	if now > heard.Overdue {
		status.Problem = "`shardkv backup follow` is not running here: start it, or read its log"
		status.Progress = ""
	}
	if point > 0 {
		status.Point = time.UnixMilli(point).UTC().Format("2006-01-02T15:04:05.000Z07:00")
		status.LagSeconds = float64(max(0, now-point)) / 1000
	}
	return status
}
