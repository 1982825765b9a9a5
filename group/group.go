package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/consistency"
	"shardkv/group/eviction"
	"shardkv/group/leader"
	"shardkv/group/machine"
	"shardkv/group/precheck"
	"shardkv/group/proposal"
	"shardkv/group/publish"
	"shardkv/group/relay"
	"shardkv/group/stats"
	"shardkv/group/sweep"
	"shardkv/internal/base/export"
	"shardkv/internal/base/fairshare"
	"shardkv/internal/changes"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/migrate/pace"
	"shardkv/store"
)

// ErrClosed: the replica is closed or has failed; what was asked was not done.
var ErrClosed = errors.New("group replica closed")

// The folders inside Config.Dir.
const (
	RaftDir = "raft" // log and snapshots
	RowsDir = "rows" // store
)

// Config describes one replica of a group.
type Config struct {
	Machine   machine.Config
	ServerID  string   // Raft server id of this replica
	Dir       string   // created if absent
	Founders  []string // the servers that form the group; empty if this replica is to be added by the leader
	Voters    int      // wanted number of voters
	Consensus consensus.Config
	Store     store.Config
	Peers     Peers
	Configs   driver.Configs
	Donors    driver.Donors
	Wall      func() int64 // this host's wall clock, ms since the Unix epoch
	Disk      func() Disk  // what this node says of its disk; called for every message of commands
	Refused   func(n int)  // commands were refused for want of disk space; optional
	Scrubbed  func()       // every table of the store was read and is whole; optional
	Compare   Compare
	Log       *slog.Logger
	Pulls     driver.Settings
	Pulled    driver.Metrics
	// PullRate is driver.Config.Rate. Optional.
	PullRate func() int64
	// QueueBytes bounds the batches that wait for an entry; beyond, they are refused with
	// consensus.ErrOverloaded. 0: DefaultQueueBytes.
	QueueBytes int64
	// Shared is the memory that this replica shares with the others of its node. Optional.
	Shared fairshare.Pools
	// Latencies returns, by node, how long client commands took that leaders executed
	// where one of these groups has a replica. Optional; see driver.Config.Foreground.
	Latencies func(ctx context.Context, gids []shard.GID) map[string]pace.Latencies
	// Retried is told, on the leader, of n commands that had been executed before
	// and were answered again; another group had executed moved of them. Optional.
	Retried func(n, moved int)
	// Copied is told of an installed snapshot: how many of its shards are being
	// pulled, and how many configs came with it instead of one by one. Optional.
	Copied func(pulling, configs int)
	// LookedUp is told of the hits and misses of reads on this replica. Optional.
	LookedUp func(kv.Lookups)
	// Expired is told, on the leader, of expired keys that were deleted. Optional.
	Expired func(keys int)
	// Evicted is told, on the leader, of keys that a cache has lost. Optional.
	Evicted func(db uint8, keys int)
	// Signal is told when Available may have changed: for keys, given by their kv.Hash48, or
	// for all if shards have moved. It must not block or keep the slice. Optional.
	Signal func(hashes []uint64, moved bool)
	// Awaited says whether a blocked client waits for the Signal of a key. Optional.
	Awaited func(hash uint64) bool
	// Upkeep is told of keys that need kv.UpkeepCommand: of those that reads meet, and on the leader
	// of those that entries do. It must not block or keep the slice. Optional.
	Upkeep func(db uint8, key []byte)
	// Deliver takes the commands of feeds to their streams. Only a group that gets feeds needs it.
	Deliver relay.DeliverFunc
	// NewKeys says whether the change stream is to tell which keys are new, which costs each write a read. Optional.
	NewKeys func() bool
	// Goal returns what is wanted of the membership. It replaces Voters. Optional.
	Goal func() reconcile.Goal
	// Version returns this node's cluster version, which a leader records in the log.
	// Nil: version.Latest.
	Version func() version.Cluster
	// Confirmed says whether some node has been up since the cluster was last found to be the primary. Optional.
	Confirmed func() bool
	// HostClock is set if Wall ignores short jumps of the host's clock. Optional.
	HostClock leader.HostClock
}

// Peers is what the leader asks about other nodes.
type Peers interface {
	// Vitals asks the node of a server for its clock and its disk.
	Vitals(ctx context.Context, serverID string) (Vitals, error)
	// Candidates returns the replicas of the group that nodes offer now.
	Candidates(gid shard.GID) []reconcile.Candidate
	// Server returns the name of a server's node, "" if unknown, and whether
	// the server answers.
	Server(gid shard.GID, serverID string) (name string, reachable bool)
	// Resigned says whether the server's node answers and has no such role any more.
	Resigned(gid shard.GID, serverID string) bool
	// Pin, HashSpan and Condemn call those methods of a server's replica.
	Pin(ctx context.Context, serverID string, gid shard.GID) (name string, index uint64, err error)
	HashSpan(ctx context.Context, serverID string, gid shard.GID, pin string, index uint64, span Span) ([]ShardHash, error)
	Condemn(ctx context.Context, serverID string, gid shard.GID, charge Charge) error
}

// Group is one replica.
type Group struct {
	cfg       Config
	store     *store.Store
	replica   *consensus.Replica
	clock     leader.Clock
	polls     leader.Polls
	disks     precheck.Disks
	large     precheck.Gate
	proposer  *proposal.Proposer
	evictor   *eviction.Evictor
	relay     *relay.Relay
	hasher    consistency.Hasher
	findings  consistency.Findings
	counts    stats.Counts
	small     stats.SmallShards
	latencies stats.Latencies
	voters    leader.Monitor
	sweeper   sweep.Sweeper
	backlogs  precheck.Throttle
	reserved  reservations
	committed precheck.Committed
	expected  sync.Map // barrier id -> func(*PinnedView); see PinAtBarrier

	largeReadAt atomic.Pointer[time.Time] // when a wide batch last read too much

	install   sync.RWMutex // held for writing while the store's rows are replaced
	mach      *machine.Machine
	halted    bool // an entry was not applied; only Apply uses it
	published publish.Publisher
	written   atomic.Int64 // bytes of rows that the last Apply wrote

	driver atomic.Pointer[driver.Driver] // of the term that this replica leads; nil otherwise
	failed chan error
	fault  atomic.Pointer[error]
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	handing sync.Mutex // held while a quarantined leader hands over

	closing sync.Once
	closed  error // of Close
}

// Open opens the replica. ctx bounds the opening only. store.ErrDamaged,
// consensus.ErrDamaged and consensus.ErrDataLoss mean that it must be rebuilt
// from its peers under a new server id; so does a *DiffersError from Failed.
// version.ErrUnknown means that its files must be kept for a newer release.
func Open(ctx context.Context, c Config) (_ *Group, err error) {
	c.Compare.setDefaults()
	if c.Scrubbed == nil {
		c.Scrubbed = func() {}
	}
	if c.Retried == nil {
		c.Retried = func(int, int) {}
	}
	if c.Copied == nil {
		c.Copied = func(int, int) {}
	}
	if c.Version == nil {
		c.Version = func() version.Cluster { return version.Latest }
	}
	g := newGroup(c)
	c.Shared.Join()
	c.Log = g.cfg.Log
	g.ctx, g.cancel = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("open replica of group %d: %w", c.Machine.GID, err), g.Close())
		}
	}()
	c.Store.Dir = filepath.Join(c.Dir, RowsDir)
	c.Store.Log = c.Log
	s, err := store.Open(c.Store)
	if err != nil {
		return nil, err
	}
	g.use(s)
	if err := g.load(); err != nil {
		return nil, err
	}
	c.Consensus.ID, c.Consensus.Dir = c.ServerID, filepath.Join(c.Dir, RaftDir)
	c.Consensus.Machine, c.Consensus.Log = applier{g}, c.Log
	c.Consensus.Shared = c.Shared
	c.Consensus.Version = c.Version
	if g.replica, err = consensus.Open(ctx, c.Consensus); err != nil {
		return nil, err
	}
	if err := g.found(); err != nil {
		return nil, err
	}
	g.start()
	return g, nil
}

// found writes the group's first membership, once.
func (g *Group) found() error {
	if len(g.cfg.Founders) == 0 {
		return nil
	}
	var servers []consensus.Server
	for _, id := range g.cfg.Founders {
		servers = append(servers, consensus.Server{ID: id, Voter: true})
	}
	if err := g.replica.Bootstrap(servers); err != nil && !errors.Is(err, consensus.ErrNotEmpty) {
		return err
	}
	return nil
}

// load makes the machine from the rows, after Open and after an installed
// snapshot.
func (g *Group) load() error {
	v := g.store.View()
	defer v.Close()
	m, err := machine.Load(g.cfg.Machine, v)
	if err = cmp.Or(v.Err(), err); err != nil {
		return err
	}
	m.KeepHistory(rand.Uint64() | 1)
	g.mach = m
	m.OnSignal(g.published.Note)
	g.published.Ring = changes.NewRing(v.Index(), changes.RingBytes)
	m.OnChange(g.published.Ring.Add)
	m.ReportNewKeys(g.cfg.NewKeys)
	m.OnUpkeep(g.upkeepIfLeading, g.cfg.Upkeep)
	m.OnUse(g.evictor.Applied, g.evictor.Read)
	m.OnStored(g.evictor.Stored)
	g.evictor.Reloaded()
	g.published.Publish(g.mach, v.Index(), true)
	return nil
}

// start begins the work of a replica that is open.
func (g *Group) start() {
	g.voters = g.monitor()
	g.startRecency()
	g.wg.Go(g.proposer.Run)
	g.wg.Go(func() { g.sweeper.Run(g.ctx) })
	g.wg.Go(func() { _ = g.check(g.store.Scrub(g.ctx, g.cfg.Scrubbed)) }) // what is damaged ends the replica
	g.wg.Go(func() { g.replica.WhileLeading(g.ctx, g.lead, g.fail) })
	g.wg.Go(func() { g.voters.Watch(g.ctx) })
}

// Close stops everything and waits for it. The store is checkpointed.
func (g *Group) Close() error {
	g.closing.Do(func() { g.closed = g.close() })
	return g.closed
}

func (g *Group) close() error {
	defer g.cfg.Shared.Leave()
	g.handing.Lock()
	g.cancel()
	g.handing.Unlock()
	g.proposer.Close()
	var errs []error
	if g.replica != nil {
		errs = append(errs, g.replica.Close())
	}
	g.wg.Wait()
	g.hasher.Close()
	if g.store != nil {
		errs = append(errs, g.store.Close())
	}
	return errors.Join(errs...)
}

// GID returns the group; Epoch how often it was created; ServerID this replica's id.
func (g *Group) GID() shard.GID   { return g.cfg.Machine.GID }
func (g *Group) Epoch() uint64    { return g.cfg.Machine.Epoch }
func (g *Group) ServerID() string { return g.cfg.ServerID }

// Term answers a peer's probe.
func (g *Group) Term() uint64 { return g.replica.Term() }

// Raft returns the state of the replica in its Raft group.
func (g *Group) Raft() consensus.Status { return g.replica.Status() }

// Transfer hands leadership to another voter, which is one of the servers in to if there are any.
func (g *Group) Transfer(ctx context.Context, to ...string) error {
	return g.replica.Transfer(ctx, to...)
}

// applier is the consensus.Machine of a Group, apart from it so that its
// methods are nobody else's to call.
type applier struct{ g *Group }

var (
	_ consensus.Machine = applier{}
	_ consensus.Writer  = applier{}
)

// Written implements consensus.Writer.
func (a applier) Written() int64 { return a.g.written.Load() }

func (a applier) Meta() consensus.Meta { return consensus.Meta(a.g.store.Meta()) }

func (a applier) Checkpoint() (consensus.Meta, error) {
	m, err := a.g.store.Checkpoint()
	return consensus.Meta(m), a.g.check(err)
}

func (a applier) Export(w export.Writer) (consensus.Meta, error) {
	if err := a.g.answer(nil); err != nil {
		return consensus.Meta{}, err
	}
	m, err := a.g.store.Export(w)
	return consensus.Meta(m), a.g.answer(err)
}

func (a applier) Install(r io.Reader) error {
	a.g.install.Lock()
	defer a.g.install.Unlock()
	if err := a.g.fault.Load(); err != nil {
		return *err // its rows stay as they are
	}
	old := a.g.published.Load()
	if err := a.g.store.Install(r); err != nil {
		return a.g.failIfUnknown(err)
	}
	if err := a.g.load(); err != nil {
		a.g.fail(err) // the machine no longer matches the rows
		return err
	}
	configs := a.g.published.Load().View.Num() - old.View.Num()
	a.g.cfg.Copied(a.g.States()[migrate.Pulling], int(configs))
	return nil
}

// Size returns the bytes that the replica's rows take on disk.
func (g *Group) Size() int64 { return g.store.Size() }

// Skew returns how far this host's clock was from its voters', in ms, when this
// replica last compared them as leader.
func (g *Group) Skew() int64 { return g.clock.Skew() }
