package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"shardkv/ctrler"
	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wake"
	"shardkv/node/config"
	"shardkv/node/internal/datadir"
	"shardkv/node/peers"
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
	CtrlerChanged func(*ctrler.Replica) // called once it is open and after each change of its state
}

// Disk is the disk under the replicas; *datadir.Disk.
type Disk interface {
	State() group.Disk
	Has(bytes int64) bool
	Probe(hung func())
}

// Peers is the rest of the cluster; *peers.Peers.
type Peers interface {
	Table() *peers.Table
	Registry() peers.Registry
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
	slots    []*slot // the ctrler first; never changed
	registry wake.Signal
}

// New finds or creates the replicas' directories. Damage or an unknown format
// stops only the replica concerned and is no error here.
func New(c Config) (*Supervisor, error) {
	s := &Supervisor{cfg: c}
	if c.Roles.Ctrler {
		s.slots = append(s.slots, s.ctrlerSlot())
	}
	for _, gid := range c.Roles.Groups {
		s.slots = append(s.slots, s.groupSlot(gid))
	}
	for _, sl := range s.slots {
		err := sl.dir.Load()
		if err != nil && !isDamage(err) && !errors.Is(err, version.ErrUnknown) {
			return nil, err
		}
		sl.set(nil, err)
		if len(sl.dir.Quarantined()) > 0 {
			why := "has old files in quarantine"
			sl.rebuilding.Store(&why)
		}
	}
	return s, nil
}

// Run supervises the replicas until ctx ends, and closes them.
func (s *Supervisor) Run(ctx context.Context, p Peers) {
	s.peers = p
	var wg sync.WaitGroup
	for _, sl := range s.slots {
		wg.Go(func() { s.supervise(ctx, sl) })
		wg.Go(func() {
			for pause(ctx) {
				s.finishRebuild(ctx, sl)
			}
		})
	}
	s.balanceLeaders(ctx)
	wg.Wait()
}

// Wake says that the ctrler's registry of groups may have changed.
func (s *Supervisor) Wake() { s.registry.Wake() }

func (s *Supervisor) stateOf(gid shard.GID) *state {
	for _, sl := range s.slots {
		if sl.dir.GID == gid {
			return sl.state.Load()
		}
	}
	return &state{}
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
func (s *Supervisor) Offers() (offers []peers.Offer) {
	for _, sl := range s.slots {
		id, st := sl.dir.ID(), sl.state.Load()
		o := peers.Offer{GID: sl.dir.GID, Server: id.ServerID, Epoch: id.Epoch}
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
	for _, sl := range s.slots {
		if text := sl.problem(); text != "" {
			lines = append(lines, sl.title+" on "+s.cfg.Name+" "+text)
		}
		if g := s.Group(sl.dir.GID); g != nil {
			lines = append(lines, g.Problems()...)
		}
	}
	if c := s.Ctrler(); c != nil {
		lines = append(lines, c.Problems()...)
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
		for _, sl := range s.slots {
			if r := sl.state.Load().replica; r != nil {
				r.DiskHangs()
			}
		}
	})
}
