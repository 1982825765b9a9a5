package sentinel

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/sentinel/demand"
)

const (
	probeEvery  = 500 * time.Millisecond
	callTimeout = time.Second
	vouchFor    = time.Second     // a node that heard the master so recently prevents a switch
	downAfter   = 2 * time.Second // a master that is silent for so long counts as down
	evictEvery  = 2 * time.Second // see Config.Evict

	// followAfter is ample time for a leader to hand over to a master that is fit to lead.
	followAfter = 10 * time.Second
)

// The timers that SENTINEL MASTER shows.
const (
	DownAfter       = downAfter
	FailoverTimeout = 2 * callTimeout // An attempt asks the other nodes, and then tells them.
)

var exchangeCall = peercall.New(transport.KindSentinel, peercall.JSON[message](), peercall.JSON[message]())

// Node is a node as clients see it.
type Node struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Addr string `json:"addr"` // host:port of its client port
}

// Master is a chosen node, and the epoch of the register. That is 0 until a node is chosen.
type Master struct {
	Node
	Epoch uint64 `json:"epoch"`
}

// Config connects a Service to its node. No function may block.
type Config struct {
	Self   Node
	Names  []string // by which clients know the master
	Net    peercall.Network
	Others func() []Node // those that answer and know this protocol, by name
	Serves func() bool   // whether this node is of use to clients
	// Leader returns the id of the node that leads the cluster's only group; otherwise "".
	Leader func() string
	// Votes says whether the node with this id is a voter of a group. Others have to forward every command.
	Votes func(id string) bool
	// Spreads says whether this node lets clients be spread. With OneGroup that also takes a busy master.
	Spreads, OneGroup func() bool
	Usage             func() demand.Usage
	Version           func() version.Cluster
	Clients           func() Clients
	// Publish sends an event to some of this node's subscribers. Every other node tells its own.
	Publish func(channel, payload string, to func(client netip.Addr) bool)
	// Switched is told whenever clients are sent from one address to another, in order.
	Switched func(from, to Node)
	// Evict closes the connections of clients. It is called again and again while a node
	// does not serve: most clients ask anew only when they reconnect. Unless the node has been
	// a master, no client has been sent to its client port.
	Evict func(wasMaster bool)
}

// Service is one node's part in the choice.
type Service struct {
	cfg      Config
	electing singleflight.Group
	resigned atomic.Bool // see HandOver
	adopted  wake.Signal

	// Only Run uses these.
	usage     demand.Usage
	outranked time.Time // since when another node would be a better master than this one
	imbalance imbalance

	mu        sync.Mutex
	master    Master
	shares    shares
	masters   *masters            // computed from master and shares
	sightings map[string]sighting // by node id
	heard     time.Time           // when the master last told this node that it serves
	missedAt  time.Time           // when the master counts as down, unless it is heard again
	wasMaster bool
	events    events
	pollers   map[netip.Addr]poller
	pollerSet pollerSet // computed from pollers; it is replaced, never changed
	load      demand.Load
	decision  demand.Decision
}

// message is both request and answer.
type message struct {
	From    Node   `json:"from"`
	Serves  bool   `json:"serves"`
	Master  Master `json:"master"`
	Vouches bool   `json:"vouches"` // the sender hears Master

	Spreads  bool   `json:"spreads,omitempty"`
	Shares   shares `json:"shares,omitempty"`   // of Master's epoch
	Suspects []Node `json:"suspects,omitempty"` // in a request: the nodes to call for the master
	Heard    []Node `json:"heard,omitempty"`    // in its answer: those of them that serve

	Pollers pollerSet `json:"pollers,omitempty"`

	Load     demand.Load `json:"load,omitzero"`
	Capacity float64     `json:"capacity,omitempty"` // see demand.Decision

	WantsCensus bool         `json:"wants_census,omitempty"` // in a request
	Hold        []netip.Addr `json:"hold,omitempty"`         // in that request: the clients to hold first
	Census      census       `json:"census,omitempty"`       // in its answer
}

// New returns a Service that answers other nodes. Run does the rest.
func New(c Config) *Service {
	s := &Service{cfg: c, events: events{names: c.Names, publish: c.Publish}, masters: new(masters), sightings: map[string]sighting{}}
	s.pollers = map[netip.Addr]poller{}
	exchangeCall.Handle(c.Net, s.serve)
	return s
}

func (s *Service) serve(ctx context.Context, _ string, m message) (message, error) {
	s.receive(m)
	var heard []Node
	if len(m.Suspects) > 0 {
		heard = s.witness(ctx, m.Suspects)
	}
	answer := s.message()
	answer.Heard = heard
	if m.WantsCensus {
		answer.Census = s.takeCensus(m.Hold)
	}
	return answer, nil
}

// Others returns the nodes that clients may ask too.
func (s *Service) Others() []Node { return s.cfg.Others() }

// Serves reports whether this node is of use to clients.
func (s *Service) Serves() bool { return s.cfg.Serves() }

// eligible reports whether this node may be a master. The other nodes get this as message.Serves.
func (s *Service) eligible() bool { return !s.resigned.Load() && s.cfg.Serves() }

// Master returns the node that a client is to use. ok is false if it should ask
// another node. The first call in a cluster makes the choice, which may take two seconds.
func (s *Service) Master(client netip.Addr) (m Master, ok bool) {
	if own := s.message(); own.Master.Epoch == 0 && own.Serves {
		s.elect(context.Background(), Master{})
	}
	informed := s.message().Vouches || s.Serves()
	s.mu.Lock()
	defer s.mu.Unlock()
	m = Master{s.masters[bucketOf(client)], s.master.Epoch}
	return m, m.Epoch > 0 && informed
}

// Serving returns the id of the master if it is heard to serve; otherwise "". It makes no choice.
func (s *Service) Serving() string {
	if own := s.message(); own.Vouches {
		return own.Master.ID
	}
	return ""
}

// Masters returns the names of the nodes that clients are sent to, in order. It makes no choice.
func (s *Service) Masters() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.master.Epoch > 0 {
		for _, n := range s.masters.shares().nodes() {
			names = append(names, n.Name)
		}
	}
	return names
}

// Run watches the master until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var served bool
	var evictAt time.Time
	for turn := 0; wake.Sleep(ctx, wake.Together(probeEvery)); turn++ {
		own := s.message()
		if own.Serves && !served {
			s.exchange(ctx, s.cfg.Others()) // A choice may have been made without this node.
		}
		if served && !own.Serves {
			evictAt = time.Now().Add(probeEvery) // A node that was frozen needs a moment to hear the others.
		}
		served = own.Serves
		if !served && !s.resigned.Load() && own.Master.Epoch > 0 && time.Now().After(evictAt) {
			s.cfg.Evict(s.hasBeenMaster())
			evictAt = time.Now().Add(evictEvery)
		}
		s.refreshPollers()
		s.probe(ctx, turn)
		s.abdicate(ctx)
		if turn%int(time.Second/probeEvery) == 0 {
			s.weighLoad()
		}
		s.tendShares(ctx)
		s.announce()
	}
}

// announce publishes the events that are due. A node that is cut off would not learn of a
// switch, so it calls the master down. Its subscribers then ask again, and move to another node.
func (s *Service) announce() {
	serves := s.cfg.Serves()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.master.Epoch == 0:
		return
	case time.Since(s.heard) < vouchFor:
		s.events.setDown(s.masters, false)
	case !serves && time.Now().After(s.missedAt):
		s.events.setDown(s.masters, true)
	}
	s.events.remind(s.masters)
}

func (s *Service) probe(ctx context.Context, turn int) {
	switch m := s.message().Master; {
	case m.Epoch == 0:
		return
	case m.ID != s.cfg.Self.ID:
		s.exchange(ctx, []Node{m.Node})
	default:
		if others := s.cfg.Others(); len(others) > 0 {
			s.exchange(ctx, others[turn%len(others):][:1])
		}
	}
	if m, missed := s.missed(); missed && s.eligible() {
		s.elect(ctx, m)
	}
}

// exchange sends this node's state to nodes. It merges the answers that come in time, and returns them.
func (s *Service) exchange(ctx context.Context, nodes []Node) []message {
	return s.send(ctx, nodes, s.message())
}

func (s *Service) send(ctx context.Context, nodes []Node, own message) []message {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	answers := peercall.Gather(ctx, ids, func(ctx context.Context, id string) (message, error) {
		m, err := exchangeCall.Ask(ctx, s.cfg.Net, id, own)
		if err == nil {
			s.receive(m) // at once, since another node may be slow to answer
		}
		return m, err
	})
	return slices.Collect(maps.Values(answers))
}

func (s *Service) message() message {
	m := message{From: s.cfg.Self, Serves: s.eligible(), Spreads: s.cfg.Spreads()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observe(m)
	m.Master = s.master
	m.Shares = s.shares
	m.Pollers = s.pollerSet
	m.Load = s.load
	m.Capacity = s.decision.Capacity
	m.Vouches = time.Since(s.heard) < vouchFor
	return m
}

func (s *Service) receive(m message) {
	s.followDecision(m)
	s.adopt(m.Master, m.Shares)
	s.sight(m.sighting())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observe(m)
}

// observe notes what the master says of itself. s.mu is held.
func (s *Service) observe(m message) {
	switch {
	case m.From.ID != s.master.ID:
	case m.Serves && m.From == s.master.Node: // It may have restarted under another address.
		s.heard, s.missedAt = time.Now(), time.Now().Add(downAfter)
	default:
		s.heard, s.missedAt = time.Time{}, time.Time{}
	}
}

// adopt takes a master and its shares if they are newer than the register.
func (s *Service) adopt(m Master, next shares) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.master
	if cmp.Or(cmp.Compare(m.Epoch, old.Epoch), compareNodes(old.Node, m.Node), s.shares.compare(next)) <= 0 {
		return
	}
	before := s.masters
	s.master = m
	s.shares = next
	s.masters = next.masters(m.Node)
	s.heard = time.Time{}
	s.missedAt = time.Now().Add(downAfter)
	s.wasMaster = s.wasMaster || slices.ContainsFunc(s.masters[:], func(n Node) bool { return n.ID == s.cfg.Self.ID })
	if old.Epoch > 0 {
		s.reportSwitches(before)
		s.adopted.Wake()
	}
}

// reportSwitches logs and publishes each change of a bucket's master. s.mu is held.
func (s *Service) reportSwitches(before *masters) {
	reported := map[[2]Node]bool{}
	for bucket, to := range s.masters {
		from := before[bucket]
		if pair := [2]Node{from, to}; from.Addr != to.Addr && !reported[pair] {
			reported[pair] = true
			s.cfg.Switched(from, to)
		}
	}
	s.events.switched(before, s.masters)
}

func (s *Service) missed() (Master, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.master, time.Now().After(s.missedAt)
}

func (s *Service) hasBeenMaster() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wasMaster
}
