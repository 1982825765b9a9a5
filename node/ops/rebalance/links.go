package rebalance

import (
	"context"
	"slices"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/ctrler/planner/affinity"
	"shardkv/internal/transport"
	"shardkv/node/config"
	"shardkv/node/peers/peercall"
	"shardkv/node/router/commits"
)

// linksEvery is the length of a round of package affinity. A new load has steady links after four or five.
const linksEvery = 10 * time.Second

// linksCall ends a node's sample of commits, and returns what it shows.
var linksCall = peercall.New(transport.KindCommitSets, peercall.Empty, peercall.JSON[[]affinity.Link]())

// links is what the nodes have reported of the shards that commit together.
type links struct {
	merged []affinity.Link // never changed
	at     time.Time
}

// Commits returns the sampler to which the node's router offers its commits.
func (s *Service) Commits() *commits.Sampler { return &s.commits }

func (s *Service) colocates(state *placement.State) bool {
	cluster, _ := state.Cluster()
	return s.cfg.Colocate() && cluster.Placement != config.Ring
}

// collectLinks adds a round of reports if one is due. It does so for a single group too, whose sets
// then stay whole when a host is added.
func (s *Service) collectLinks(ctx context.Context, last links, state *placement.State) links {
	if !s.colocates(state) {
		return links{}
	}
	if time.Since(last.at) < linksEvery {
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	start := time.Now()
	var reported []affinity.Link
	for _, report := range linksCall.AskAll(ctx, s.cfg.Net, s.cfg.Peers.Table().LiveNodes(), peercall.None{}) {
		reported = append(reported, report...)
	}
	shards := len(state.Newest().Owners)
	reported = slices.DeleteFunc(reported, func(l affinity.Link) bool { return l.A >= l.B || int(l.B) >= shards })
	return links{affinity.Merge(last.merged, reported), start}
}

func (s *Service) serveLinks(context.Context, string, peercall.None) ([]affinity.Link, error) {
	return s.commits.Report(time.Now()), nil
}
