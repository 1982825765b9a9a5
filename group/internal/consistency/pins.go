package consistency

import (
	"sync"
	"time"

	"shardkv/store"
)

const (
	// maxPins bounds the comparisons under way on a replica.
	maxPins = 8
	// PinWait is how long a caller may collect pins before it asks for hashes.
	PinWait = 15 * time.Second
	// pinAge is when an unused pin is released, because it holds disk space.
	pinAge = PinWait + 5*time.Second
)

// Pins holds the views that keep a replica's rows readable until they are hashed.
type Pins struct {
	mu     sync.Mutex
	byName map[string]*Pin
	closed bool
}

// Pin is a view that waits for its comparison.
type Pin struct {
	View  *store.View
	Swept <-chan struct{} // closed once the view keeps deleted rows on disk
	aged  *time.Timer
}

// Add takes over a pin; false if there are too many, or after Close.
func (p *Pins) Add(name string, pinned *Pin) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.byName) >= maxPins {
		return false
	}
	if p.byName == nil {
		p.byName = make(map[string]*Pin)
	}
	p.byName[name] = pinned
	pinned.aged = time.AfterFunc(pinAge, func() {
		if p.Take(name) != nil {
			pinned.View.Close()
		}
	})
	return true
}

// Take removes a pin and returns it, nil if it is not there.
func (p *Pins) Take(name string) *Pin {
	p.mu.Lock()
	defer p.mu.Unlock()
	pinned := p.byName[name]
	if pinned != nil {
		pinned.aged.Stop()
		delete(p.byName, name)
	}
	return pinned
}

// Close releases all pins.
func (p *Pins) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pinned := range p.byName {
		pinned.aged.Stop()
		pinned.View.Close()
	}
	p.byName, p.closed = nil, true
}
