package supervisor

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/ctrler"
	"shardkv/group"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/host"
	"shardkv/node/peers/topology"
)

// Config is what a Supervisor needs. Its functions are called only during Run.
type Config struct {
	Name   string // of the node
	Shards int
	Roles  config.Roles
	Dir    *datadir.Dir
	Disk   Disk
	Log    *slog.Logger

	OpenGroup     func(context.Context, *datadir.Replica) (*group.Group, error)
	OpenCtrler    func(context.Context, *datadir.Replica) (*ctrler.Replica, error)
	SlowDisk      func(node string) bool // such a node is given no leadership
	CtrlerChanged func(*ctrler.Replica)  // called once it is open and after each change of its state
	Master        func() string          // optional: the id of the node that Sentinel clients use, or ""
}

// Disk is the disk under the replicas; *datadir.Disk.
type Disk interface {
	State() group.Disk
	Has(bytes int64) bool
	Probe(hung func())
}

// Peers is the rest of the cluster; *peers.Peers.
type Peers interface {
	Table() *topology.Table
	Registry() catalog.Registry
	ConfigOf(ctx context.Context, num uint64) (shard.Config, error)
	// Assent and Newest pass a read barrier at the leader of a group and of the ctrler.
	Assent(ctx context.Context, gid shard.GID) (ctrler.Assent, error)
	Newest(ctx context.Context) (shard.Config, error)
	Wake()
}

// Supervisor runs one replica for each role of a node.
type Supervisor struct {
	cfg      Config
	peers    Peers
	slots    atomic.Pointer[[]*slot] // the ctrler first; replaced whole
	registry wake.Signal
	running  sync.WaitGroup // the slots' goroutines

	// Only followAssignments uses these.
	assignments Assignments
	withdrawn   time.Time // when a replica was last withdrawn
}

// New finds or creates the replicas' directories. Damage or an unknown format
// stops only the replica concerned and is no error here.
func New(c Config) (*Supervisor, error) {
	s := &Supervisor{cfg: c}
	gids, err := c.atStart()
	if err != nil {
		return nil, err
	}
	var slots []*slot
	for _, gid := range gids {
		sl := s.newSlot(gid)
		err := sl.dir.Load()
		if err != nil && !isDamage(err) && !errors.Is(err, version.ErrUnknown) {
			return nil, err
		}
		sl.set(nil, err)
		if len(sl.dir.Quarantined()) > 0 {
			why := "has old files in quarantine"
			sl.rebuilding.Store(&why)
		} else if c.Roles.Auto && gid == 0 && err == nil {
			untouched, _ := sl.dir.Untouched() // Opening it meets the same error.
			sl.standby.Store(untouched)
		}
		slots = append(slots, sl)
	}
	s.setSlots(slots)
	return s, nil
}

// atStart lists the replicas that a node opens without asking. With automatic roles
// those are the ones on disk, and one of the ctrler while there may be a cluster to form.
func (c Config) atStart() (gids []shard.GID, err error) {
	gids = c.Roles.Groups
	if c.Roles.Auto {
		gids, err = c.Dir.Replicas()
	}
	if c.Roles.Ctrler || c.Roles.Auto && c.Dir.Cluster().ID == "" && !slices.Contains(gids, 0) {
		gids = append([]shard.GID{0}, gids...)
	}
	return gids, err
}

func (s *Supervisor) newSlot(gid shard.GID) (sl *slot) {
	if gid == 0 {
		sl = s.ctrlerSlot()
	} else {
		sl = s.groupSlot(gid)
	}
	sl.set(nil, nil)
	return sl
}

func (s *Supervisor) setSlots(slots []*slot) {
	if s.cfg.Roles.Auto {
		slices.SortFunc(slots, func(a, b *slot) int { return cmp.Compare(a.dir.GID, b.dir.GID) })
	}
	s.slots.Store(&slots)
}

func (s *Supervisor) all() []*slot { return *s.slots.Load() }

// Run supervises the replicas until ctx ends, and closes them. a is used with automatic roles.
func (s *Supervisor) Run(ctx context.Context, p Peers, a Assignments) {
	s.peers, s.assignments = p, a
	for _, sl := range s.all() {
		s.start(ctx, sl)
	}
	s.running.Go(func() { s.balanceLeaders(ctx) })
	s.running.Go(func() { s.makeRoom(ctx) })
	if s.cfg.Master != nil {
		s.running.Go(func() { s.followMaster(ctx) })
	}
	if s.cfg.Roles.Auto {
		s.followAssignments(ctx)
	}
	s.running.Wait()
}

// start runs a slot until ctx ends or its stop is called.
func (s *Supervisor) start(ctx context.Context, sl *slot) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { s.supervise(ctx, sl) })
	wg.Go(func() {
		for pause(ctx) {
			s.finishRebuild(ctx, sl)
		}
	})
	s.running.Go(wg.Wait)
	sl.stop = func() { cancel(); wg.Wait() }
	sl.withdrawn.Store(false)
}

// Wake says that the ctrler's registry of groups may have changed.
func (s *Supervisor) Wake() { s.registry.Wake() }

func (s *Supervisor) slotOf(gid shard.GID) *slot {
	for _, sl := range s.all() {
		if sl.dir.GID == gid {
			return sl
		}
	}
	return nil
}

func (s *Supervisor) stateOf(gid shard.GID) *state {
	if sl := s.slotOf(gid); sl != nil {
		return sl.state.Load()
	}
	return &state{}
}

// Roles returns what the node takes part in at present: the replicas that it offers.
func (s *Supervisor) Roles() (r config.Roles) {
	for _, sl := range s.all() {
		switch {
		case !sl.offered():
		case sl.dir.GID == 0:
			r.Ctrler = true
		default:
			r.Groups = append(r.Groups, sl.dir.GID)
		}
	}
	return r
}

// Holds says whether the node has a directory for a Raft group, offered or not.
func (s *Supervisor) Holds(gid shard.GID) bool { return s.slotOf(gid) != nil }

// Withdrawn lists the replicas that have a directory and are not offered.
func (s *Supervisor) Withdrawn() (gids []shard.GID) {
	for _, sl := range s.all() {
		if !sl.offered() {
			gids = append(gids, sl.dir.GID)
		}
	}
	return gids
}

// Closed returns a replica that should be open and is not. One that has just been
// assigned does not count, since clients do not depend on it.
func (s *Supervisor) Closed() (gid shard.GID, found bool) {
	for _, sl := range s.all() {
		st := sl.state.Load()
		open := st.replica != nil && st.replica.Raft().Failed == nil
		if !open && sl.offered() && (st.fault != nil || !sl.joining.Load()) {
			return sl.dir.GID, true
		}
	}
	return 0, false
}

// Group returns the open replica of a group, or nil.
func (s *Supervisor) Group(gid shard.GID) *group.Group {
	g, _ := s.stateOf(gid).replica.(*group.Group)
	return g
}

// Ctrler returns the open replica of the ctrler, or nil.
func (s *Supervisor) Ctrler() *ctrler.Replica {
	c, _ := s.stateOf(0).replica.(ctrlerReplica)
	return c.Replica
}

// Fault returns why a replica is down; nil if it runs or has not been opened yet.
func (s *Supervisor) Fault(gid shard.GID) error { return s.stateOf(gid).fault }

// Offers lists the servers that this node offers to its Raft groups.
func (s *Supervisor) Offers() (offers []host.Offer) {
	for _, sl := range s.all() {
		if !sl.offered() {
			continue
		}
		id, st := sl.dir.ID(), sl.state.Load()
		o := host.Offer{GID: sl.dir.GID, Server: id.ServerID, Epoch: id.Epoch}
		if o.Epoch > 0 && st.replica != nil && len(st.replica.Raft().Servers) == 0 {
			o.Epoch = 0 // it runs, but no leader has sent it any state
		}
		if st.fault != nil {
			o.Fault = st.fault.Error()
		}
		offers = append(offers, o)
	}
	return offers
}

// Problems says what is wrong with the replicas, one line each.
func (s *Supervisor) Problems() (lines []string) {
	for _, sl := range s.all() {
		if text := sl.problem(); text != "" && !sl.withdrawn.Load() {
			lines = append(lines, sl.title+" on "+s.cfg.Name+" "+text)
		}
		if g := s.Group(sl.dir.GID); g != nil {
			lines = append(lines, g.Problems()...)
		}
		if r := sl.state.Load().replica; r != nil {
			lines = append(lines, s.faultyLinks(r)...)
		}
	}
	if c := s.Ctrler(); c != nil {
		lines = append(lines, c.Problems()...)
	}
	return lines
}

// faultyLinks names the followers of a leader that only small packets reach.
func (s *Supervisor) faultyLinks(r replica) (lines []string) {
	for _, m := range r.Raft().Servers {
		if m.LosesPackets {
			name := s.peers.Table().Nodes[shard.NodeOf(m.ID)].Name
			lines = append(lines, "large packets to or from "+name+" are lost, while small ones pass: check the MTU between it and "+s.cfg.Name)
		}
	}
	return lines
}

// checkDisk probes the disk after a write has timed out. If it hangs, the other
// replicas are told, so that they step down without waiting for their own timeouts.
func (s *Supervisor) checkDisk(err error) {
	if !errors.Is(err, consensus.ErrHangs) {
		return
	}
	s.cfg.Disk.Probe(func() {
		for _, sl := range s.all() {
			if r := sl.state.Load().replica; r != nil {
				r.DiskHangs()
			}
		}
	})
}
