package backups

import (
	"fmt"
	"sync"
	"time"

	"shardkv/group/machine"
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
	idle *time.Timer
}

// pins holds this node's pinned views.
type pins struct {
	mu   sync.Mutex
	byID map[pinID]*pin
}

// add takes over the rows, also if it fails.
func (p *pins) add(id pinID, view *machine.View, rows pinnedRows) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for other := range p.byID {
		if other.GID == id.GID {
			n++
		}
	}
	if n >= maxPins {
		rows.Close()
		return fmt.Errorf("%d backups are running already", n)
	}
	if p.byID == nil {
		p.byID = map[pinID]*pin{}
	}
	p.byID[id] = &pin{view, rows, time.AfterFunc(pinIdle, func() { p.remove(id) })}
	return nil
}

// use renews a pin and returns it, or nil.
func (p *pins) use(id pinID) *pin {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := p.byID[id]
	if found != nil {
		found.idle.Reset(pinIdle)
	}
	return found
}

func (p *pins) remove(id pinID) {
	p.mu.Lock()
	found := p.byID[id]
	delete(p.byID, id)
	p.mu.Unlock()
	if found != nil {
		found.idle.Stop()
		found.rows.Close() // waits for a page that is being read
	}
}
