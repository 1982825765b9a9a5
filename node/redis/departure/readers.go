package departure

import (
	"context"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/node/peers/peercall"
)

const (
	maxReaders  = 50_000 // beyond, random ones are forgotten
	shareEvery  = time.Second
	callTimeout = time.Second
)

var shareCall = peercall.New(transport.KindMapReaders, peercall.JSON[message](), peercall.JSON[message]())

// message is both request and answer.
type message struct {
	Readers  []Program `json:"readers,omitempty"`
	WantsAll bool      `json:"wants_all,omitempty"`
}

// Program stands for the connections of one client library at one address. A cluster client
// reads the map on one connection, often at another node, and sends its commands on others.
type Program uint64

// ProgramOf hashes an address and the name from CLIENT SETINFO. All nodes must agree on it.
func ProgramOf(addr netip.Addr, library string) Program {
	h := fnv.New64a()
	ip := addr.As16()
	h.Write(ip[:])
	h.Write([]byte(library))
	return Program(h.Sum64())
}

// Readers is the programs that have read the slot map at any node. Every node
// keeps them in memory, so they outlast a rolling restart.
type Readers struct {
	net   peercall.Network
	peers func() []string

	mu    sync.Mutex
	known map[Program]bool
	news  []Program // added here in the last second

	fanOuts map[Program]fanOut
}

// NewReaders returns an empty set that answers other nodes. peers returns the ids of those to share it with.
func NewReaders(net peercall.Network, peers func() []string) *Readers {
	r := &Readers{net: net, peers: peers, known: map[Program]bool{}, fanOuts: map[Program]fanOut{}}
	shareCall.Handle(net, r.serve)
	return r
}

// Add records a program that reads the map at this node.
func (r *Readers) Add(p Program) {
	if r.Has(p) {
		return
	}
	r.merge([]Program{p})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.news = append(r.news, p)
}

// Has says whether a program has read the map.
func (r *Readers) Has(p Program) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known[p]
}

// Run fetches the set from the other nodes, and then tells them of new readers until ctx ends.
func (r *Readers) Run(ctx context.Context) {
	fetched := false
	for wake.Sleep(ctx, wake.Together(shareEvery)) {
		news := r.takeNews()
		if !fetched {
			fetched = r.Exchange(ctx)
		} else if len(news) > 0 {
			r.send(ctx, message{Readers: news})
		}
	}
}

// Exchange sends the whole set to the other nodes and merges theirs. It reports whether any has answered.
func (r *Readers) Exchange(ctx context.Context) bool {
	return len(r.peers()) > 0 && r.send(ctx, message{Readers: r.all(), WantsAll: true})
}

// Flush sends the whole set to the other nodes, unless it is empty. A node does so before it stops.
func (r *Readers) Flush(ctx context.Context) {
	if all := r.all(); len(all) > 0 {
		r.send(ctx, message{Readers: all})
	}
}

func (r *Readers) send(ctx context.Context, m message) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answers := shareCall.AskAll(ctx, r.net, r.peers(), m)
	for _, answer := range answers {
		r.merge(answer.Readers)
	}
	return len(answers) > 0
}

func (r *Readers) serve(_ context.Context, _ string, m message) (answer message, _ error) {
	if m.WantsAll {
		answer.Readers = r.all()
	}
	r.merge(m.Readers)
	return answer, nil
}

func (r *Readers) merge(programs []Program) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range programs {
		r.known[p] = true
	}
	for p := range r.known {
		if len(r.known) <= maxReaders {
			break
		}
		delete(r.known, p)
	}
}

func (r *Readers) all() []Program {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.known))
}

func (r *Readers) takeNews() []Program {
	r.mu.Lock()
	defer r.mu.Unlock()
	news := r.news
	r.news = nil
	return news
}
