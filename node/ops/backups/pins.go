package backups

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/base/pins"
	"shardkv/internal/shard"
)

const (
	pinIdle = 20 * time.Second // an unused pin is closed then, because it holds disk space
	maxPins = 16               // of one replica
	// Lasting pins hold no memtable and are counted apart. Each killed follower leaves two for pinIdle.
	maxLastingPins = 128

	// A lasting pin without a renewal for pinIdle is abandoned. A replica keeps the latest few of
	// those for lastingIdle, so that a follower that restarts can go on from its last point.
	maxAbandoned = 4
	lastingIdle  = 10 * time.Minute
	pinCheck     = 2 * time.Second // how often the cost of a lasting pin is checked
	maxDrops     = 1024            // that a node remembers
)

type pinID struct {
	Cut uint64
	GID shard.GID
}

// pinnedRows is a *group.PinnedView.
type pinnedRows interface {
	Read(func(machine.Reader)) error
	Close()
}

type pin struct {
	view    *machine.View
	rows    pinnedRows
	lasting *group.PinnedView // the same rows, if the cut is lasting
	lease   *pinLease         // likewise
}

// pinLease is what decides how long a lasting pin stays.
type pinLease struct {
	cost    func() pins.Cost
	renewed atomic.Pointer[time.Time]
	idle    atomic.Bool // the follower has not read the pin for minutes
}

func (l *pinLease) renew(idle bool) {
	l.renewed.Store(new(time.Now()))
	l.idle.Store(idle)
}

func (l *pinLease) abandoned() bool { return time.Since(*l.renewed.Load()) > pinIdle }

// Close waits for a page that is being read.
func (p pin) Close() { p.rows.Close() }

// addPin takes over a pin, also if it fails.
func (s *Service) addPin(id pinID, p pin) error {
	lasting := p.lasting != nil
	limit := maxPins
	idle := pinIdle
	if lasting {
		limit = maxLastingPins
		idle = lastingIdle
	}
	present := s.pins.All()
	sameKind := func(other pinID) bool {
		return other.GID == id.GID && (present[other].lasting != nil) == lasting
	}
	if !s.pins.Add(id, p, pins.Limits[pinID]{Idle: idle, Max: limit, Counts: sameKind}) {
		return fmt.Errorf("%d backups are running already", limit)
	}
	return nil
}

// dropLog remembers why the latest lasting pins were dropped, so that their follower can be told.
type dropLog struct {
	mu    sync.Mutex
	drops []drop // oldest first
}

type drop struct {
	pin    pinID
	reason string
}

func (l *dropLog) add(id pinID, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.drops) == maxDrops {
		l.drops = l.drops[1:]
	}
	l.drops = append(l.drops, drop{id, reason})
}

// reason returns "" for a pin that the log does not have.
func (l *dropLog) reason(id pinID) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.drops {
		if d.pin == id {
			return d.reason
		}
	}
	return ""
}
