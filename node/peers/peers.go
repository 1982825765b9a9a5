package peers

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/membership"
	"shardkv/migrate/driver"
	"shardkv/node/local/budget"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/control"
	"shardkv/node/peers/host"
	"shardkv/node/peers/hostinfo"
	"shardkv/node/peers/inspect"
	"shardkv/node/peers/readindex"
	"shardkv/node/peers/rpc"
	"shardkv/node/peers/topology"
	"shardkv/node/peers/transfer"
)

// Config of Peers.
type Config struct {
	Self       string // node id of this node
	Name       string
	Shards     int                                 // of the cluster
	Net        rpc.Network                         // *transport.Transport
	Members    func() []membership.Member          // what gossip says now; must not call Peers. Wake after a change
	Local      host.Local                          // what this node holds
	AutoJoin   bool                                // this node's setting of groups.auto_join
	Protected  func() bool                         // clients of this node must authenticate; optional
	Counts     func() topology.Counts              // of this node's file; optional
	Host       func() (hostinfo.Host, []shard.GID) // for Report.Host and Withdrawn; optional
	LargeReads *budget.Pool                        // bounds the large replies that are being built; optional
	Steady     func() int64                        // Local.Wall without its short jumps; optional
	ConfigFile string                              // the newest config known; "": not kept
	Log        *slog.Logger                        // nil: none
}

func (c *Config) check() error {
	var errs []error
	if c.Self == "" || c.Net == nil || c.Members == nil || c.Local == nil {
		errs = append(errs, errors.New("node id, network, members and local are required"))
	}
	if c.Shards < 1 || c.Shards > shard.MaxShards {
		errs = append(errs, fmt.Errorf("%d shards", c.Shards))
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return errors.Join(errs...)
}

// Peers knows and calls the other nodes. It is router.Table and router.Sender,
// driver.Configs and driver.Donors, and group.Peers.
type Peers struct {
	*controlCalls
	*inspectCalls
	*transferCalls

	calls     *calls.Caller
	directory *topology.Directory
	poller    *topology.Poller
	configs   *catalog.Configs
	registry  *catalog.RegistryCache
	reader    *readindex.Reader

	largeReads *budget.Pool
}

// Peers embeds these, so their calls are its own methods.
type (
	controlCalls  = control.Service
	inspectCalls  = inspect.Service
	transferCalls = transfer.Service
)

var (
	_ driver.Donors  = (*Peers)(nil)
	_ driver.Configs = (*Peers)(nil)
	_ group.Peers    = (*Peers)(nil)
)

// Open starts polling and serves the other nodes' calls. Members and Local are
// used from then on.
func Open(c Config) (*Peers, error) {
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("peers: %w", err)
	}
	if c.Steady == nil {
		c.Steady = c.Local.Wall
	}
	p := &Peers{directory: topology.NewDirectory(c.Self, c.Members), largeReads: c.LargeReads}
	p.calls = &calls.Caller{Endpoint: rpc.Endpoint{Self: c.Self, Net: c.Net}, Host: c.Local, Directory: p.directory, Tasks: host.NewTasks()}
	p.registry = catalog.NewRegistryCache(p.calls)
	p.configs = catalog.NewConfigs(p.calls, c.Shards, p.Name, c.Log)
	p.poller = &topology.Poller{
		Directory: p.directory, Endpoint: p.calls.Endpoint, Tasks: p.calls.Tasks, Configs: p.configs, Registry: p.registry,
		Own: &topology.Reporter{Name: c.Name, Host: p.calls.Host, Counts: c.Counts, Describe: c.Host, Directory: p.directory},
	}
	p.reader = &readindex.Reader{Calls: p.calls}
	p.controlCalls = &control.Service{Calls: p.calls, AutoJoin: c.AutoJoin, Name: p.Name}
	p.inspectCalls = &inspect.Service{Calls: p.calls, Steady: c.Steady, Protected: func() bool { return c.Protected != nil && c.Protected() }}
	p.transferCalls = &transfer.Service{Calls: p.calls, Name: p.Name}
	if c.ConfigFile != "" {
		p.configs.Persist(c.ConfigFile)
	}
	p.serve()
	p.poller.Start()
	p.calls.Tasks.Go(func() { catalog.Verify(p.calls.Tasks.Ctx, p.configs, p.registry) })
	return p, nil
}

// serve answers every kind of call but the Poller's.
func (p *Peers) serve() {
	p.calls.Handle(transport.KindExecute, p.serveExecute)
	p.calls.Handle(transport.KindRead, p.serveRead)
	p.calls.Handle(transport.KindReadReplica, p.serveReadReplica)
	p.calls.Handle(transport.KindWalk, p.serveWalk(transport.KindWalk))
	p.calls.Handle(transport.KindWalkDB, p.serveWalk(transport.KindWalkDB))
	p.calls.Handle(transport.KindWalkShards, p.serveWalk(transport.KindWalkShards))
	p.calls.Handle(transport.KindWalkPattern, p.serveWalk(transport.KindWalkPattern))
	p.calls.Handle(transport.KindQuery, p.serveQuery)
	p.configs.Serve()
	p.registry.Serve()
	p.reader.Serve()
	p.controlCalls.Serve()
	p.inspectCalls.Serve()
	p.transferCalls.Serve()
}

// Close stops polling and waits for it. The network is its owner's to close, first.
func (p *Peers) Close() error {
	p.calls.Tasks.Close()
	return nil
}
