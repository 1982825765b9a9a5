package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/backup"
	"shardkv/internal/base/durable"
	"shardkv/internal/base/timespan"
	"shardkv/node/peers/peercall"
)

const (
	announceTimeout = time.Second
	markerTimeout   = time.Second // status may not hang on a group that is down
)

// history is what a node has heard of backups and restores. It is not
// replicated: the node that coordinates tells the others, and each keeps it in a file.
type history struct {
	LastBackup int64  `json:"last_backup"` // the instant of the newest whole backup, ms
	Restore    string `json:"restore"`     // the backup whose marker may exist
	Restored   string `json:"-"`           // only in news: the backup whose marker is gone

	Points schedule  `json:"points,omitzero"` // since cluster version 5
	Other  otherSite `json:"other,omitzero"`  // since cluster version 9

	// Since cluster version 9: the restore bars clients' writes, except to keys that match these patterns.
	Guarded  bool   `json:"guarded,omitempty"`
	Excluded string `json:"excluded,omitempty"`

	// Only in news, since cluster version 8: the cluster was demoted, or promoted.
	Closed bool `json:"-"`
	Opened bool `json:"-"`
	// Only in news, since cluster version 9: see Config.Confirm.
	Confirmed bool `json:"-"`
}

// schedule is the last word of `backup follow`. Its times are in ms.
type schedule struct {
	Told    int64 `json:"told"`
	Overdue int64 `json:"overdue"` // when the next point is late; 0 if none is expected

	Problem  string `json:"problem,omitempty"`  // of a standby
	Follower string `json:"follower,omitempty"` // that applies its points
	Progress string `json:"progress,omitempty"`
}

// newsOf returns what a request to release a cut says of backups.
func (s *Service) newsOf(c backup.Cut) (news history) {
	now := s.cfg.Wall()
	if c.OtherFileUsers != nil {
		news.Other = otherSite{Told: max(now, s.known().Other.Told+1), FileUsers: fmt.Sprintf("%.1000s", *c.OtherFileUsers)}
	}
	if c.Saved {
		news.LastBackup = min(c.Time, now)
	}
	// A follower that waits must not displace the one that works, nor hide its problem.
	holder := s.follower()
	waits := !c.Saved && c.NextWithin > 0 && holder != "" && holder != c.Follower
	if c.NextWithin != 0 && !waits {
		news.Points.Follower = fmt.Sprintf("%.64s", c.Follower)
		news.Points.Told = max(now, s.known().Points.Told+1)
		news.Points.Problem = fmt.Sprintf("%.1000s", c.Problem)
		news.Points.Progress = fmt.Sprintf("%.100s", c.Progress)
		if c.NextWithin > 0 {
			news.Points.Overdue = now + 1000*min(c.NextWithin, math.MaxInt32)
		}
	}
	return news
}

// follower returns the id of the one that applies a standby's points, or "".
func (s *Service) follower() string {
	heard := s.known().Points
	if s.cfg.Wall()-heard.Told >= backup.FollowerLife {
		return ""
	}
	return heard.Follower
}

// historyFile holds a history.
type historyFile struct {
	mu    sync.Mutex
	known history
}

// loadHistory starts empty if the file is missing or damaged.
func (s *Service) loadHistory() {
	if data, err := os.ReadFile(s.cfg.HistoryFile); err == nil && json.Unmarshal(data, &s.history.known) != nil {
		s.history.known = history{}
	}
	s.setGuard()
}

func (s *Service) known() history {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	return s.history.known
}

func (s *Service) learn(news history) {
	if news.Confirmed {
		s.cfg.Confirm()
	}
	if news.Closed || news.Opened {
		s.roleNews.Store(&roleNews{closed: news.Closed, heard: time.Now()})
	}
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	old := s.history.known
	if s.history.known.merge(news); old != s.history.known {
		s.setGuard()
		data, _ := json.Marshal(s.history.known) // it has only plain values
		if err := durable.WriteFile(s.cfg.HistoryFile, data); err != nil {
			s.cfg.Log.Warn("the backup history was not saved", "err", err)
		}
	}
}

func (h *history) merge(news history) {
	h.LastBackup = max(h.LastBackup, news.LastBackup)
	if news.Points.Told > h.Points.Told {
		h.Points = news.Points
	}
	if news.Other.Told > h.Other.Told {
		h.Other = news.Other
	}
	if news.Restore != "" {
		h.Restore = news.Restore
		h.Guarded = news.Guarded
		h.Excluded = news.Excluded
	}
	if news.Restored == h.Restore {
		h.Restore = ""
		h.Guarded = false
		h.Excluded = ""
	}
}

// announce records news here and on the nodes that answer.
func (s *Service) announce(ctx context.Context, news history) { s.tell(ctx, s.others(), news) }

// tell records news here and on some nodes, and returns those that have confirmed it.
func (s *Service) tell(ctx context.Context, nodes []string, news history) map[string]peercall.None {
	s.learn(news)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()
	return historyCall.AskAll(ctx, s.calls, nodes, news)
}

func (s *Service) others() (nodes []string) {
	for node := range s.cfg.Peers.Table().Nodes {
		if node != s.cfg.Self {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (s *Service) answering() []string {
	nodes := s.cfg.Peers.Table().Nodes
	return slices.DeleteFunc(s.others(), func(node string) bool { return !nodes[node].Answers })
}

// catchUp learns of the backups and the restore that this node has missed. It says whether it could.
func (s *Service) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	answers := knownCall.AskAll(ctx, s.calls, s.answering(), peercall.None{})
	whole := len(answers) > 0
	for _, known := range answers {
		if known.Restore != "" && s.known().Restore == "" {
			m, err := s.marker(ctx, backup.MarkerRequest{Op: backup.GetMarker, Backup: known.Restore})
			whole = whole && err == nil
			if m.Exists { // The other node may have missed the end.
				s.learn(known)
			}
		}
		s.learn(history{LastBackup: known.LastBackup, Points: known.Points, Other: known.Other})
	}
	return whole
}

func (s *Service) serveHistory(_ context.Context, _ string, news history) (peercall.None, error) {
	s.learn(news)
	return peercall.None{}, nil
}

// unfinishedRestore returns the id of a backup, or "". Its marker decides, since FLUSHALL removes it too.
// A restore whose marker cannot be read counts as unfinished.
func (s *Service) unfinishedRestore(ctx context.Context) string {
	id, _ := s.checkRestore(ctx)
	return id
}

// checkRestore is unfinishedRestore with the error of reading the marker.
func (s *Service) checkRestore(ctx context.Context) (string, error) {
	id := s.known().Restore
	if id == "" {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	m, err := s.marker(ctx, backup.MarkerRequest{Op: backup.GetMarker, Backup: id})
	if err == nil && !m.Exists {
		s.learn(history{Restored: id})
		return "", nil
	}
	return id, err
}

// Report returns the time of the newest whole backup in RFC 3339, or "". An unfinished restore
// is a problem, and restore points that have stopped coming are a warning.
func (s *Service) Report(ctx context.Context) (lastBackup string, problems, warnings []string) {
	var asking sync.WaitGroup
	asking.Go(func() { s.catchUp(ctx) })
	if id := s.unfinishedRestore(ctx); id != "" {
		problems = append(problems, fmt.Sprintf("the restore of backup %.40q is unfinished, so keys are missing: "+
			"if `shardkv backup restore` is not running, run it again, or give it up with FLUSHALL", id))
	}
	asking.Wait()
	known, now := s.known(), s.cfg.Wall()
	if known.Points.Overdue > 0 && now > known.Points.Overdue && !s.IsStandby() {
		warnings = append(warnings, fmt.Sprintf("restore points have stopped: the last was saved %s ago; start `shardkv backup follow` or read its log, "+
			"or if you have ended it for good, run `shardkv backup unfollow`", timespan.Format(time.Duration(now-known.Points.Told)*time.Millisecond)))
	}
	if warning := s.usersDiffer(); warning != "" {
		warnings = append(warnings, warning)
	}
	if known.LastBackup > 0 {
		lastBackup = time.UnixMilli(known.LastBackup).UTC().Format(time.RFC3339)
	}
	return lastBackup, problems, warnings
}

var standbyPointDesc = prometheus.NewDesc("shardkv_standby_point_timestamp_seconds",
	"Only at a standby: the instant of its last whole restore point, or 0.", nil, nil)

var lastBackupDesc = prometheus.NewDesc("shardkv_backup_last_success_timestamp_seconds",
	"The instant of the newest whole backup that this node has heard of.", nil, nil)

// Describe implements prometheus.Collector.
func (s *Service) Describe(out chan<- *prometheus.Desc) {
	out <- lastBackupDesc
	out <- standbyPointDesc
}

// Collect sends nothing before the first backup.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	closed, point := s.standbyPoint()
	if closed {
		point = max(point, 0) // An unconfirmed primary has none.
		out <- prometheus.MustNewConstMetric(standbyPointDesc, prometheus.GaugeValue, float64(point)/1000)
	}
	if at := max(s.known().LastBackup, point); at > 0 { // A standby's point is a backup too, so that no alert misses one there.
		out <- prometheus.MustNewConstMetric(lastBackupDesc, prometheus.GaugeValue, float64(at)/1000)
	}
}
