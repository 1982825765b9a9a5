package paging

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/pins"
	"shardkv/internal/kv"
)

const (
	// MaxPins bounds the pins of any node. Each keeps the memtables of its moment in memory.
	MaxPins = 16
	// PinMemory is what a pin takes beside those: a page, its encoding, and long members being sorted.
	PinMemory = 16 << 20

	pinIdle    = 20 * time.Second // after which a pin's holder is taken for dead
	pinStall   = 10 * time.Second // without a new page, after which another read may take a pin's place
	renewEvery = 2 * time.Second
	pinWait    = time.Second // of one request for a free pin; below the time that makes a leader seem silent
	builders   = 2           // pages that are built at once, so that other work keeps its share of the processors
)

// source is what group.Group.ReadPaged returns.
type source interface {
	Next() (kv.Page, error)
	Close()
}

type pin struct {
	source source
	places chan struct{}             // of its table
	used   atomic.Pointer[time.Time] // when a page was last asked for

	mu    sync.Mutex
	built uint64  // pages
	page  kv.Page // the newest, for a request that is repeated
}

// Close frees the view and the place.
func (p *pin) Close() {
	p.source.Close()
	<-p.places
}

// pinTable holds the pins of this node.
type pinTable struct {
	pins.Table[uint64, *pin]

	places   chan struct{} // a token for each pin
	building chan struct{}
}

func newPins(most int) *pinTable {
	return &pinTable{places: make(chan struct{}, most), building: make(chan struct{}, builders)}
}

// add waits a while for a place, and pins what open returns, unless that is nil. The id is 0
// without a pin, and full says whether that is for lack of a place.
func (p *pinTable) add(ctx context.Context, open func() source) (id uint64, full bool) {
	ctx, cancel := context.WithTimeout(ctx, pinWait)
	defer cancel()
	select {
	case p.places <- struct{}{}:
	case <-ctx.Done():
		p.Remove(p.longestStalled()) // for the next attempt
		return 0, true
	}
	s := open()
	if s == nil {
		<-p.places
		return 0, false
	}
	id = rand.Uint64() | 1 // so that none is mistaken for one from before a restart
	added := &pin{source: s, places: p.places}
	added.used.Store(new(time.Now()))
	if !p.Add(id, added, pins.Limits[uint64]{Idle: pinIdle, Max: cap(p.places)}) {
		return 0, true
	}
	return id, false
}

// longestStalled returns the pin whose client stopped reading first, or 0 if all are in use.
func (p *pinTable) longestStalled() (id uint64) {
	oldest := time.Now().Add(-pinStall)
	for candidate, held := range p.All() {
		if used := *held.used.Load(); used.Before(oldest) {
			id, oldest = candidate, used
		}
	}
	return id
}

// page returns the page with a number, counted from 1, which is the newest or the next.
func (p *pinTable) page(id, number uint64) (page kv.Page, ok bool) {
	found, ok := p.Renew(id)
	if !ok {
		return page, false
	}
	found.used.Store(new(time.Now()))
	found.mu.Lock()
	defer found.mu.Unlock()
	if number == found.built+1 {
		p.building <- struct{}{}
		page, err := found.source.Next()
		<-p.building
		if err != nil {
			p.Remove(id)
			return kv.Page{}, false
		}
		found.built, found.page = number, page
	}
	return found.page, number == found.built
}
