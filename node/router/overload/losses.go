package overload

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/shard"
)

// warnFor is how long status tells of a loss.
const warnFor = time.Minute

// losses counts the requests that overload has ended in one way.
type losses struct {
	total prometheus.Counter

	mu     sync.Mutex
	lastAt map[shard.GID]time.Time
}

func newLosses(metric, help string) *losses {
	return &losses{total: prometheus.NewCounter(prometheus.CounterOpts{Name: metric, Help: help}), lastAt: map[shard.GID]time.Time{}}
}

func (l *losses) note(group shard.GID) {
	l.total.Inc()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastAt[group] = time.Now()
}

// recentGroups lists the groups that have lately had any.
func (l *losses) recentGroups() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.lastAt, func(_ shard.GID, at time.Time) bool { return time.Since(at) > warnFor })
	var groups []string
	for _, group := range slices.Sorted(maps.Keys(l.lastAt)) {
		groups = append(groups, strconv.Itoa(int(group)))
	}
	return strings.Join(groups, ", ")
}
