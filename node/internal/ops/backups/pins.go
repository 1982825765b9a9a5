package backups

import (
	"fmt"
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
}

// Close waits for a page that is being read.
func (p pin) Close() { p.rows.Close() }

// addPin takes over a pin, also if it fails.
func (s *Service) addPin(id pinID, p pin) error {
	lasting := p.lasting != nil
	limit := maxPins
	if lasting {
		limit = maxLastingPins
	}
	present := s.pins.All()
	sameKind := func(other pinID) bool {
		return other.GID == id.GID && (present[other].lasting != nil) == lasting
	}
	if !s.pins.Add(id, p, pins.Limits[pinID]{Idle: pinIdle, Max: limit, Counts: sameKind}) {
		return fmt.Errorf("%d backups are running already", limit)
	}
	return nil
}
