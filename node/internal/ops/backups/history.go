package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/backup"
	"shardkv/internal/base/durable"
	"shardkv/internal/version"
	"shardkv/node/internal/peercall"
)

const (
	announceTimeout = time.Second
	markerTimeout   = time.Second // status may not hang on a group that is down
)

// history is what a node has heard of backups and restores. It is advisory and not
// replicated: the node that coordinates tells the others, and each keeps it in a file.
// Below cluster version 3 only that node knows, until it restarts.
type history struct {
	LastBackup int64  `json:"last_backup"` // the instant of the newest whole backup, ms
	Restore    string `json:"restore"`     // the backup whose marker may exist
	Restored   string `json:"-"`           // only in news: the backup whose marker is gone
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
}

func (s *Service) known() history {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	return s.history.known
}

func (s *Service) learn(news history) {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	old := s.history.known
	if s.history.known.merge(news); old != s.history.known && s.cfg.Net.Version() >= version.V3 {
		data, _ := json.Marshal(s.history.known) // it has only numbers and strings
		if err := durable.WriteFile(s.cfg.HistoryFile, data); err != nil {
			s.cfg.Log.Warn("the backup history was not saved", "err", err)
		}
	}
}

func (h *history) merge(news history) {
	h.LastBackup = max(h.LastBackup, news.LastBackup)
	if news.Restore != "" {
		h.Restore = news.Restore
	}
	if news.Restored == h.Restore {
		h.Restore = ""
	}
}

// announce records news here and on the nodes that answer.
func (s *Service) announce(ctx context.Context, news history) {
	s.learn(news)
	if s.cfg.Net.Version() < version.V3 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), announceTimeout)
	defer cancel()
	var others []string
	for node := range s.cfg.Peers.Table().Nodes {
		if node != s.cfg.Self {
			others = append(others, node)
		}
	}
	historyCall.AskAll(ctx, s.calls, others, news)
}

func (s *Service) serveHistory(_ context.Context, _ string, news history) (peercall.None, error) {
	s.learn(news)
	return peercall.None{}, nil
}

// unfinishedRestore returns the id of a backup, or "". Its marker decides, since FLUSHALL removes it too.
func (s *Service) unfinishedRestore(ctx context.Context) string {
	id := s.known().Restore
	if id == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	if m, err := s.marker(ctx, backup.MarkerRequest{Op: backup.GetMarker, Backup: id}); err == nil && !m.Exists {
		s.learn(history{Restored: id})
		return ""
	}
	return id
}

// Warnings names an unfinished restore.
func (s *Service) Warnings(ctx context.Context) []string {
	id := s.unfinishedRestore(ctx)
	if id == "" {
		return nil
	}
	return []string{fmt.Sprintf("the restore of backup %.40q is unfinished, so keys are missing: if `shardkv backup restore` is not running, run it again", id)}
}

var lastBackupDesc = prometheus.NewDesc("shardkv_backup_last_success_timestamp_seconds",
	"The instant of the newest whole backup that this node has heard of.", nil, nil)

// Describe implements prometheus.Collector.
func (s *Service) Describe(out chan<- *prometheus.Desc) { out <- lastBackupDesc }

// Collect sends nothing before the first backup.
func (s *Service) Collect(out chan<- prometheus.Metric) {
	if at := s.known().LastBackup; at > 0 {
		out <- prometheus.MustNewConstMetric(lastBackupDesc, prometheus.GaugeValue, float64(at)/1000)
	}
}
