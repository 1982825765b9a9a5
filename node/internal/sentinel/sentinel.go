package sentinel

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/node/internal/peercall"
)

const (
	probeEvery  = 500 * time.Millisecond
	callTimeout = time.Second
	vouchFor    = time.Second     // a node that heard the master so recently prevents a switch
	downAfter   = 2 * time.Second // without an answer, the master is missed
	evictEvery  = 2 * time.Second // see Config.Evict

	// followAfter is ample time for a leader to hand over to a master that is fit to lead.
	followAfter = 10 * time.Second
)

var exchangeCall = peercall.New(transport.KindSentinel, peercall.JSON[message](), peercall.JSON[message]())

// Node is a node as clients see it.
type Node struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Addr string `json:"addr"` // host:port of its client port
}

// Master is the content of the register. Its epoch is 0 until a node is chosen.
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
	// Publish sends an event to this node's subscribers. Every other node tells its own.
	Publish func(channel, payload string)
	// Switched is told of each change of the master's address, in order.
	Switched func(from, to Node)
	// Evict closes the connections of clients. It is called again and again while a node
	// that has been the master does not serve: most clients ask anew only when they reconnect.
	Evict func()
}

// Service is one node's part in the choice.
type Service struct {
	cfg      Config
	electing singleflight.Group

	ledElsewhere time.Time // since when this node is the master and another leads; only Run uses it

	mu        sync.Mutex
	master    Master
	heard     time.Time // when the master last told this node that it serves
	missedAt  time.Time // when it is missed unless it does so again
	wasMaster bool
	events    events
}

// message is both request and answer.
type message struct {
	From    Node   `json:"from"`
	Serves  bool   `json:"serves"`
	Master  Master `json:"master"`
	Vouches bool   `json:"vouches"` // the sender hears Master
}

// New returns a Service that answers other nodes. Run does the rest.
func New(c Config) *Service {
	s := &Service{cfg: c, events: events{names: c.Names, publish: c.Publish}}
	exchangeCall.Handle(c.Net, func(_ context.Context, _ string, m message) (message, error) {
		s.receive(m)
		return s.message(), nil
	})
	return s
}

// Others returns the nodes that clients may ask too.
func (s *Service) Others() []Node { return s.cfg.Others() }

// Serves reports whether this node is of use to clients.
func (s *Service) Serves() bool { return s.cfg.Serves() }

// Master returns the node that clients are to use. ok is false if they should ask
// another node. The first call in a cluster makes the choice, which may take two seconds.
func (s *Service) Master() (m Master, ok bool) {
	if own := s.message(); own.Master.Epoch == 0 && own.Serves {
		s.elect(context.Background(), Master{})
	}
	own := s.message()
	return own.Master, own.Master.Epoch > 0 && (own.Serves || own.Vouches)
}

// Serving returns the id of the master if it is heard to serve; otherwise "". It makes no choice.
func (s *Service) Serving() string {
	if own := s.message(); own.Vouches {
		return own.Master.ID
	}
	return ""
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
		if served = own.Serves; !served && s.hasBeenMaster() && time.Now().After(evictAt) {
			s.cfg.Evict()
			evictAt = time.Now().Add(evictEvery)
		}
		s.probe(ctx, turn)
		s.followLeader(ctx)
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
		s.events.setDown(s.master.Node, false)
	case !serves && time.Now().After(s.missedAt):
		s.events.setDown(s.master.Node, true)
	}
	s.events.remind(s.master.Node)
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
	if m, missed := s.missed(); missed && s.cfg.Serves() {
		s.elect(ctx, m)
	}
}

// followLeader has a master that does not get the leadership name the leader as its successor.
func (s *Service) followLeader(ctx context.Context) {
	old := s.message().Master
	if old.ID != s.cfg.Self.ID {
		s.ledElsewhere = time.Time{}
		return
	}
	switch leader := s.cfg.Leader(); {
	case leader == "" || leader == old.ID:
		s.ledElsewhere = time.Time{}
	case s.ledElsewhere.IsZero():
		s.ledElsewhere = time.Now()
	case time.Since(s.ledElsewhere) >= followAfter:
		answers := s.exchange(ctx, []Node{{ID: leader}})
		if len(answers) == 0 {
			s.ledElsewhere = time.Time{} // A broken link says nothing against this node.
		} else if m := answers[0]; m.Serves && m.Master == old {
			s.adopt(Master{m.From, old.Epoch + 1})
			s.exchange(ctx, s.cfg.Others())
		}
	}
}

// elect chooses a successor for old, unless the other nodes know better.
func (s *Service) elect(ctx context.Context, old Master) {
	s.electing.Do("", func() (any, error) {
		others := slices.DeleteFunc(s.cfg.Others(), func(n Node) bool { return n.ID == old.ID })
		answers := s.exchange(ctx, others)
		if len(others) > 0 && len(answers) <= len(others)/2 {
			return nil, nil
		}
		if next, ok := successor(old, s.cfg.Leader(), append(answers, s.message())); ok {
			s.adopt(next)
			s.exchange(ctx, others)
		}
		return nil, nil
	})
}

// successor returns the master after old, given what the nodes say. ok is false if old is to stay.
func successor(old Master, leader string, all []message) (next Master, ok bool) {
	for _, m := range all {
		if m.Master != old || m.Serves && m.Vouches {
			return Master{}, false
		}
		better := !ok || m.From.ID == leader || next.ID != leader && m.From.Name < next.Name
		if m.Serves && better {
			next, ok = Master{m.From, old.Epoch + 1}, true
		}
	}
	return next, ok
}

// exchange sends this node's message to nodes, and takes in and returns the answers that come in time.
func (s *Service) exchange(ctx context.Context, nodes []Node) []message {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var ids []string
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	own := s.message()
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
	m := message{From: s.cfg.Self, Serves: s.cfg.Serves()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observe(m)
	m.Master, m.Vouches = s.master, time.Since(s.heard) < vouchFor
	return m
}

func (s *Service) receive(m message) {
	s.adopt(m.Master)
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

// adopt takes m if it is newer than the register.
func (s *Service) adopt(m Master) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.master
	if cmp.Or(cmp.Compare(m.Epoch, old.Epoch), cmp.Compare(old.Name, m.Name), cmp.Compare(old.ID, m.ID), cmp.Compare(old.Addr, m.Addr)) <= 0 {
		return
	}
	s.master, s.heard, s.missedAt = m, time.Time{}, time.Now().Add(downAfter)
	s.wasMaster = s.wasMaster || m.ID == s.cfg.Self.ID
	if old.Epoch > 0 && old.Addr != m.Addr {
		s.cfg.Switched(old.Node, m.Node)
		s.events.switched(old.Node, m.Node)
	}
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
