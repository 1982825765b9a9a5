package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/membership"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
)

const probeTimeout = 1500 * time.Millisecond

var probeCall = peercall.New(transport.KindProbe, peercall.Empty, peercall.JSON[probe]())

// Network is the part of *transport.Transport that an upgrade uses.
type Network interface {
	peercall.Network
	Version() version.Cluster
	Raise(to version.Cluster) error
}

// Config connects a Service to its node.
type Config struct {
	Self   string // node id
	Net    Network
	Gossip func() []membership.Member
	Status func(context.Context) api.Status
	// Joined says whether this node has joined its cluster, and so knows its version.
	Joined func() bool
	// ConfigNum returns the number of the config that Founders reads.
	ConfigNum func() uint64
	// Founders returns the names of the nodes that a group had when it joined.
	Founders func(gid uint32) []string
	// Names returns the name of every node that the ctrler has ever met.
	Names func() []string
	// Led returns the version in the log of each Raft group that this node leads; 0 is the ctrler.
	Led func() map[uint32]version.Cluster
}

// Service is one node's api.Upgrader.
type Service struct{ cfg Config }

// New returns the service and has it answer the other nodes' probes.
func New(c Config) *Service {
	s := &Service{c}
	probeCall.Handle(c.Net, func(context.Context, string, peercall.None) (probe, error) { return s.self(), nil })
	return s
}

// probe is what a node says of its versions. It travels as JSON, since releases
// that share no other format must be able to read it.
type probe struct {
	Release  string                     `json:"release"`
	Supports version.Cluster            `json:"supports"`
	Led      map[uint32]version.Cluster `json:"led"`
	// Hears names, by id, the live nodes in its gossip. The asking node's may lack one yet.
	Hears map[string]string `json:"hears,omitempty"`
}

func (s *Service) self() probe {
	p := probe{api.Version(), version.Latest, s.cfg.Led(), map[string]string{}}
	for _, m := range s.cfg.Gossip() {
		if m.Alive {
			p.Hears[m.Node] = m.Name
		}
	}
	return p
}

// overlooked returns the nodes that a probe hears and that are not among the members.
func overlooked(members []api.UpgradeMember, probes map[string]probe) (more []api.UpgradeMember) {
	for _, p := range probes {
		for id, name := range p.Hears {
			if !listed(members, name) && !listed(more, name) {
				more = append(more, api.UpgradeMember{Node: name, ID: id})
			}
		}
	}
	return more
}

// probeAll returns the probes of the members that answer, by node id.
func (s *Service) probeAll(ctx context.Context, members []api.UpgradeMember) map[string]probe {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var others []string
	for _, m := range members {
		if m.ID != s.cfg.Self && m.ID != "" {
			others = append(others, m.ID)
		}
	}
	probes := probeCall.AskAll(ctx, s.cfg.Net, others, peercall.None{})
	probes[s.cfg.Self] = s.self()
	return probes
}

// Status lists the members with their releases.
func (s *Service) Status(ctx context.Context) api.UpgradeStatus {
	u, _ := s.survey(ctx)
	return u
}

func (s *Service) survey(ctx context.Context) (api.UpgradeStatus, api.Status) {
	asking, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	status := s.cfg.Status(asking)
	members := s.members(status)
	probes, gossiped := s.probeAll(ctx, members), s.gossiped()
	if more := overlooked(members, probes); len(more) > 0 {
		maps.Copy(probes, s.probeAll(ctx, more))
		members = append(members, more...)
	}
	slices.SortStableFunc(members, func(a, b api.UpgradeMember) int { return strings.Compare(a.Node, b.Node) })
	for i := range members {
		m := &members[i]
		if p, ok := probes[m.ID]; ok {
			m.Release, m.Supports, m.Alive = p.Release, int(p.Supports), true
			m.Ready = p.Supports >= version.Latest
		} else {
			m.Supports = int(gossiped[m.ID])
		}
	}
	return api.UpgradeStatus{NotJoined: !s.cfg.Joined(), Version: int(s.cfg.Net.Version()), Latest: int(version.Latest), Members: members}, status
}

// members returns those of status, and the nodes of groups that are down as a
// whole: after a rolling restart only the config remembers those.
func (s *Service) members(status api.Status) []api.UpgradeMember {
	list := []api.UpgradeMember{}
	for _, m := range status.Members {
		list = append(list, api.UpgradeMember{Node: m.Node, ID: m.ID, Release: m.Version, Alive: m.Alive})
	}
	for _, g := range status.Groups {
		if slices.ContainsFunc(g.Servers, func(s api.Server) bool { return s.Alive }) {
			continue
		}
		for _, name := range s.cfg.Founders(g.GID) {
			if !listed(list, name) {
				list = append(list, api.UpgradeMember{Node: name})
			}
		}
	}
	return list
}

func listed(members []api.UpgradeMember, name string) bool {
	return slices.ContainsFunc(members, func(m api.UpgradeMember) bool { return m.Node == name })
}

// gossiped returns the highest version that each node supports according to gossip.
func (s *Service) gossiped() map[string]version.Cluster {
	supports := map[string]version.Cluster{}
	for _, m := range s.cfg.Gossip() {
		supports[m.Node] = max(m.Supports, version.Oldest)
	}
	return supports
}

// Problems names the running nodes that are too old for this cluster.
func (s *Service) Problems() (lines []string) {
	v := s.cfg.Net.Version()
	for _, m := range s.cfg.Gossip() {
		if m.Alive && max(m.Supports, version.Oldest) < v {
			lines = append(lines, fmt.Sprintf("%s runs a release that is too old for cluster version %d, and is refused: upgrade it", m.Name, v))
		}
	}
	return lines
}
