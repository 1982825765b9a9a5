package doubts

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/delivery"
)

// Set fences the writes in doubt of a node, and has an index of the abandoned ones. Each stems from a request that
// was running, and a shard in doubt gets no further writes, so the connections bound their number.
type Set struct {
	dispatcher *delivery.Dispatcher
	newest     atomic.Uint64 // the highest number so far, or 0 while no write is abandoned

	mu      sync.Mutex
	numbers uint64
	all     map[*write]bool
	waiting map[*Conn]bool // are notified at any change

	// Each abandoned write is in one of these.
	unlisted map[*write]bool // requests whose keys are not known, which hold back all writes
	byKey    index[kv.Key]   // the other requests
	byShard  index[shard.ID] // writes in doubt
}

// New returns a Set that works until d is closed.
func New(d *delivery.Dispatcher) *Set { return &Set{dispatcher: d} }

func (s *Set) shardOf(key kv.Key) shard.ID { return s.dispatcher.Keys().Of([]byte(key.Name)) }

// addRequest adds an unlisted request.
func (s *Set) addRequest(w *write) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(w)
	s.unlisted[w] = true
	w.owner.request = w
}

// list lets the writes go on that a request cannot reach.
func (s *Set) list(w *write, keys map[kv.Key]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.keys = keys
	delete(s.unlisted, w)
	s.byKey.add(maps.Keys(keys), w)
	s.notifyAll()
}

// endRequest replaces a request by its connection's writes in doubt. They take its number, so that
// whoever waits for it waits for them too.
func (s *Set) endRequest(c *Conn, request *write) {
	if request.owner == nil && len(c.own) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range c.own {
		if w.number == 0 && !w.isFenced() {
			w.number = request.number
			w.keys = request.keys
			s.add(w)
			s.byShard.add(slices.Values(w.shards), w)
		}
	}
	c.request = nil
	s.byKey.remove(maps.Keys(request.keys), request)
	s.remove(request)
}

func (s *Set) noteFenced(w *write) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(w.fenced)
	wake.Poke(w.owner.notify)
	if w.number > 0 {
		s.byShard.remove(slices.Values(w.shards), w)
		s.remove(w)
	}
}

// add gives a write the next number, unless it has one.
func (s *Set) add(w *write) {
	if len(s.all) == 0 {
		s.all = map[*write]bool{}
		s.waiting = map[*Conn]bool{}
		s.unlisted = map[*write]bool{}
		s.byKey = index[kv.Key]{}
		s.byShard = index[shard.ID]{}
	}
	if w.number == 0 {
		s.numbers++
		w.number = s.numbers
	}
	s.all[w] = true
	s.newest.Store(s.numbers)
}

func (s *Set) remove(w *write) {
	delete(s.all, w)
	delete(s.unlisted, w)
	if len(s.all) == 0 {
		s.byKey = nil // An empty map keeps its memory.
		s.newest.Store(0)
	}
	s.notifyAll()
}

func (s *Set) notifyAll() {
	for c := range s.waiting {
		wake.Poke(c.notify)
	}
	clear(s.waiting)
}

// index has the writes of each key or shard. Those are sets, since thousands of writes may end at once.
type index[K comparable] map[K]map[*write]bool

func (x index[K]) add(entries iter.Seq[K], w *write) {
	for entry := range entries {
		if x[entry] == nil {
			x[entry] = map[*write]bool{}
		}
		x[entry][w] = true
	}
}

func (x index[K]) remove(entries iter.Seq[K], w *write) {
	for entry := range entries {
		delete(x[entry], w)
		if len(x[entry]) == 0 {
			delete(x, entry)
		}
	}
}
