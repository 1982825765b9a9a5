package recovery

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/peers/peercall"
)

const (
	surveyTimeout   = 3 * time.Second
	evidenceTimeout = 30 * time.Second // a node reads all its logs
)

// question asks a node for its replicas.
type question struct {
	Evidence bool   // and for what it knows of the ctrler's state
	After    uint64 // configs up to this one are not needed
}

type answer struct {
	Replicas []replica
	Closed   map[shard.GID]uint64 // the epochs of replicas that may hold state and are not open
	Configs  [][]byte
	At       uint64 // the ctrler's log index that the fields below show
	Groups   map[shard.GID]placement.Group
	Names    map[string]string
	Hosts    placement.Hosts
	Layout   layout.Layout `json:",omitzero"`
	Users    []byte        `json:",omitempty"` // a settings.Users
}

// replica is an open replica that holds state.
type replica struct {
	GID                          shard.GID
	Server, Leader               string
	Epoch, Base, Config, LastLog uint64
	LastTerm                     uint64
	Servers                      []consensus.Server
	Transactions                 transactions
}

func (s *Service) describe(ctx context.Context, q question) (a answer, err error) {
	add := func(r replica, st consensus.Status) {
		if len(st.Servers) > 0 && st.Failed == nil {
			r.Leader, r.Servers, r.LastLog = st.LeaderID, st.Servers, max(st.LastLog, st.Applied)
			a.Replicas = append(a.Replicas, r)
		}
	}
	a.Closed = map[shard.GID]uint64{}
	configs := s.Peers.CachedConfigs()
	held := s.Replicas.Roles().Ctrler
	if c := s.Replicas.Ctrler(); held && c != nil {
		add(replica{Server: c.ServerID(), Config: c.NewestKnown(), LastTerm: c.LastTerm()}, c.Status())
		for num := q.After + 1; q.Evidence && num <= c.NewestKnown(); num++ {
			if config, err := c.Query(num); err == nil {
				configs = append(configs, config)
			}
		}
	} else if id := s.Replicas.ReplicaID(0); held && id.ServerID != "" && id.Condemned == "" {
		a.Closed[0] = 1 // The ctrler has no epochs, and 0 would mean no state.
	}
	for _, gid := range s.Replicas.Roles().Groups {
		g := s.Replicas.Group(gid)
		if g == nil {
			if id := s.Replicas.ReplicaID(gid); id.Condemned == "" {
				a.Closed[gid] = id.Epoch
			}
			continue
		}
		_, view, _ := g.Published()
		add(replica{
			GID: gid, Server: g.ServerID(), Epoch: g.Epoch(), Base: g.Base(), Config: view.Num(), LastTerm: g.LastTerm(),
			Transactions: transactionsOf(view),
		}, g.Raft())
		if q.Evidence {
			known, err := g.KnownConfigs(ctx)
			if err != nil {
				return a, err
			}
			configs = append(configs, known...)
		}
	}
	if !q.Evidence {
		return a, nil
	}
	seen := map[string]bool{}
	for _, c := range configs {
		if b := c.Append(nil); c.Num > q.After && !seen[string(b)] {
			a.Configs, seen[string(b)] = append(a.Configs, b), true
		}
	}
	registry := s.Peers.Registry()
	a.At, a.Groups, a.Names, a.Hosts = registry.At, registry.Groups, registry.Names, registry.Hosts
	a.Layout = registry.Layout
	if users := s.Users(); users.Num > 0 {
		a.Users = users.Append(nil)
	}
	return a, nil
}

// survey holds the answers by node id.
type survey map[string]answer

// survey asks every node for its replicas.
func (s *Service) survey(ctx context.Context) survey {
	return s.ask(ctx, slices.Collect(maps.Keys(s.Peers.Table().Nodes)), question{}, surveyTimeout)
}

func (s *Service) ask(ctx context.Context, nodes []string, q question, timeout time.Duration) survey {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return peercall.Gather(ctx, nodes, func(ctx context.Context, node string) (answer, error) {
		a, err := call(ctx, s, node, surveyCall, q)
		if err != nil && wake.Sleep(ctx, pollInterval) { // Another recovery may just have closed the connection.
			return call(ctx, s, node, surveyCall, q)
		}
		return a, err
	})
}

// of returns the replicas of a group's latest epoch, the most recent log first.
func (v survey) of(gid shard.GID) (list replicas) {
	var epoch uint64
	for _, a := range v {
		for _, r := range a.Replicas {
			if r.GID == gid {
				list, epoch = append(list, r), max(epoch, r.Epoch)
			}
		}
	}
	slices.SortFunc(list, func(a, b replica) int {
		return cmp.Or(cmp.Compare(b.LastTerm, a.LastTerm), cmp.Compare(b.LastLog, a.LastLog), cmp.Compare(a.Server, b.Server))
	})
	return slices.DeleteFunc(list, func(r replica) bool { return r.Epoch < epoch })
}

// closed returns the nodes whose replica of a group's epoch is still opening, or waits for its disk.
func (v survey) closed(gid shard.GID, epoch uint64) (nodes []string) {
	for node, a := range v {
		if a.Closed[gid] >= max(1, epoch) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// replicas are those of one group that answered.
type replicas []replica

func (list replicas) led() bool {
	return slices.ContainsFunc(list, func(r replica) bool { return r.Leader != "" })
}

// silent returns the nodes of the voters that did not answer, and whether the others are a majority.
func (list replicas) silent() (nodes []string, majority bool) {
	if len(list) == 0 {
		return nil, false
	}
	heard := 0
	for _, m := range list[0].Servers {
		switch {
		case !m.Voter:
		case slices.ContainsFunc(list, func(r replica) bool { return r.Server == m.ID }):
			heard++
		default:
			nodes = append(nodes, shard.NodeOf(m.ID))
		}
	}
	return nodes, heard > len(nodes)
}
