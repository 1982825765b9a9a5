package admin

import (
	"context"
	"maps"
	"os"
	"slices"
	"time"

	"sync/atomic"

	"shardkv/ctrler"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
	"shardkv/node/peers"
	"shardkv/node/peers/peercall"
	"shardkv/node/peers/topology"
)

// Identity says who this node is; *datadir.Dir.
type Identity interface {
	Node() string
	Cluster() datadir.Cluster
}

// Service implements the parts of api.Cluster that do not depend on the node's life cycle.
type Service struct {
	cfg     config.Config
	id      Identity
	peers   *peers.Peers
	net     peercall.Network // on which the node can also call itself
	version func() version.Cluster

	loggedNames func(context.Context) map[string]string // by node id; reads the ctrler's log
	planner     Planner
	ctrler      func() *ctrler.Replica // nil if none is open
	started     time.Time

	shardMeter, replicaMeter meter // how fast the plan's data is copied

	standaloneOmitted atomic.Bool
}

// New returns the Service of a node. It answers other nodes once its Serve methods are called.
func New(c config.Config, id Identity, p *peers.Peers, net peercall.Network, clusterVersion func() version.Cluster, loggedNames func(context.Context) map[string]string, planner Planner) *Service {
	a := &Service{
		cfg: c, id: id, peers: p, net: peercall.WithLoopback(id.Node(), net),
		version: clusterVersion, loggedNames: loggedNames, planner: planner, started: time.Now(),
	}
	a.NoteFile(c)
	return a
}

// NoteFile takes from the node's newest file what Self reports and a reload can change.
func (a *Service) NoteFile(c config.Config) {
	choseCluster := c.Client.Redirect || c.Client.StrictCluster && !c.StrictClusterOmitted
	a.standaloneOmitted.Store(c.StandaloneOmitted && !choseCluster)
}

// Self describes this node.
func (a *Service) Self() api.Node {
	return api.Node{
		Name: a.cfg.Name, ID: a.id.Node(), Client: a.cfg.Advertise.Client, Version: api.Version(),
		ClientTimeout: a.cfg.Client.Timeout.Seconds(), ClientTLS: a.cfg.TLS.Client, StandaloneOmitted: a.standaloneOmitted.Load(),
	}
}

// HostNames returns this node's own names and the configured ones.
func (a *Service) HostNames() []string {
	cfg := a.cfg
	host, _ := os.Hostname() // without it there is one name fewer
	own := []string{host, cfg.Name, cfg.Advertise.HTTP, cfg.Advertise.Client, cfg.Advertise.Peer, cfg.Advertise.Gossip}
	own = append(own, cfg.TLSHosts...)
	own = append(own, cfg.Gossip.Join...)
	return append(own, cfg.HTTP.AllowedHosts...)
}

// gather asks every known node for its report. Those in the routing table may be seconds old.
func (a *Service) gather(ctx context.Context) map[string]topology.Report {
	return askNodes(ctx, a.peers.Table(), a.freshReport)
}

// askAll puts one question to all nodes, and returns the answers by node id.
func askAll[A any](ctx context.Context, a *Service, m peercall.Method[peercall.None, A]) map[string]A {
	return m.AskAll(ctx, a.net, slices.Collect(maps.Keys(a.peers.Table().Nodes)), peercall.None{})
}

// freshReport asks a node for its report. If that is the ctrler's leader, it also renews this node's config and registry.
func (a *Service) freshReport(ctx context.Context, node string) (topology.Report, error) {
	report, err := a.peers.NodeReport(ctx, node)
	for _, r := range report.Replicas {
		if r.GID != 0 || !r.Ready {
			continue
		}
		// If these fail, the caller still sees from the report what it lacks.
		if r.Config > a.peers.Config().Num {
			_, _ = a.peers.Newest(ctx)
		}
		if r.Applied > a.peers.Registry().At {
			_, _ = a.peers.FetchRegistry(ctx)
		}
	}
	return report, err
}

// askNodes asks every known node in parallel and returns the answers by node id.
func askNodes[T any](ctx context.Context, t *topology.Table, ask func(context.Context, string) (T, error)) map[string]T {
	return peercall.Gather(ctx, slices.Collect(maps.Keys(t.Nodes)), ask)
}

// gatherShare is the part of the time there is in which all nodes are asked: the newest
// config may have to be fetched after that.
const gatherShare = 0.85

// firstPart bounds a step to a share of the time there is, so that a node that hangs in
// it leaves time for what comes after.
func firstPart(ctx context.Context, share float64) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Duration(share*float64(time.Until(end))))
}

// newest returns the newest config known here, or config num if that is newer: others
// have it already.
func (a *Service) newest(ctx context.Context, num uint64) shard.Config {
	known := a.peers.Config()
	if num > known.Num {
		if c, err := a.peers.ConfigOf(ctx, num); err == nil {
			return c
		}
	}
	return known
}
