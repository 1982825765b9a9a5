package backups

import (
	"fmt"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/pins"
	"shardkv/internal/shard"
)

const (
	pinIdle = 20 * time.Second // an unused pin is closed then, because it holds disk space
	maxPins = 16               // of one replica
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
	view *machine.View
	rows pinnedRows
}

// Close waits for a page that is being read.
func (p pin) Close() { p.rows.Close() }

// addPin takes over the rows, also if it fails.
func (s *Service) addPin(id pinID, view *machine.View, rows pinnedRows) error {
	sameGroup := func(other pinID) bool { return other.GID == id.GID }
	if !s.pins.Add(id, pin{view, rows}, pins.Limits[pinID]{Idle: pinIdle, Max: maxPins, Counts: sameGroup}) {
		return fmt.Errorf("%d backups are running already", maxPins)
	}
	return nil
}
