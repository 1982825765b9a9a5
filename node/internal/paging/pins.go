package paging

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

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
	idle   *time.Timer
	used   time.Time // when a page was last asked for; pins.mu guards it

	mu    sync.Mutex
	built uint64  // pages
	page  kv.Page // the newest, for a request that is repeated
}

// pins holds the pins of this node.
type pins struct {
	places   chan struct{} // a token for each pin
	building chan struct{}

	mu   sync.Mutex
	byID map[uint64]*pin
}

func newPins(most int) *pins {
	return &pins{places: make(chan struct{}, most), building: make(chan struct{}, builders), byID: map[uint64]*pin{}}
}

// add waits a while for a place, and pins what open returns, unless that is nil. The id is 0
// without a pin, and full says whether that is for lack of a place.
func (p *pins) add(ctx context.Context, open func() source) (id uint64, full bool) {
	ctx, cancel := context.WithTimeout(ctx, pinWait)
	defer cancel()
	select {
	case p.places <- struct{}{}:
	case <-ctx.Done():
		p.remove(p.longestStalled()) // for the next attempt
		return 0, true
	}
	s := open()
	if s == nil {
		<-p.places
		return 0, false
	}
	id = rand.Uint64() | 1 // so that none is mistaken for one from before a restart
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byID[id] = &pin{source: s, used: time.Now(), idle: time.AfterFunc(pinIdle, func() { p.remove(id) })}
	return id, false
}

// longestStalled returns the pin whose client stopped reading first, or 0 if all are in use.
func (p *pins) longestStalled() (id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := time.Now().Add(-pinStall)
	for candidate, held := range p.byID {
		if held.used.Before(oldest) {
			id, oldest = candidate, held.used
		}
	}
	return id
}

// renew returns a pin, or nil.
func (p *pins) renew(id uint64) *pin {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := p.byID[id]
	if found != nil {
		found.idle.Reset(pinIdle)
	}
	return found
}

// page returns the page with a number, counted from 1, which is the newest or the next.
func (p *pins) page(id, number uint64) (page kv.Page, ok bool) {
	found := p.renew(id)
	if found == nil {
		return page, false
	}
	p.mu.Lock()
	found.used = time.Now()
	p.mu.Unlock()
	found.mu.Lock()
	defer found.mu.Unlock()
	if number == found.built+1 {
		p.building <- struct{}{}
		page, err := found.source.Next()
		if <-p.building; err != nil {
			p.remove(id)
			return kv.Page{}, false
		}
		found.built, found.page = number, page
	}
	return found.page, number == found.built
}

func (p *pins) remove(id uint64) {
	p.mu.Lock()
	found := p.byID[id]
	delete(p.byID, id)
	p.mu.Unlock()
	if found != nil {
		found.idle.Stop()
		found.source.Close()
		<-p.places
	}
}
