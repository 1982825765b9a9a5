package ctrler

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"shardkv/ctrler/placement"
	"shardkv/internal/base/durable"
	"shardkv/internal/base/export"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/store"
)

// raftDir holds the log, in the replica's directory.
const raftDir = "raft"

// Replica is one member of the ctrler.
type Replica struct {
	cfg     Config
	log     *slog.Logger
	store   *store.Store
	raft    *consensus.Replica
	forming *forming
	state   atomic.Pointer[placement.State]
	blocked atomic.Pointer[placement.Refusal] // see Problems
	changed wake.Signal                       // the state
	around  wake.Signal                       // the world
	pausing sync.Mutex                        // held by a round of the repair loop, or by a cancellation
	halted  bool                              // an entry was not applied; only Apply uses it
	failed  chan error
	fault   sync.Once
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	closing sync.Once
	ended   error

	reported sync.Map // by group, the config of its last inventory in this leadership
}

// Open starts the replica in c.Dir. It takes part in forming the cluster if it
// has no state. ctx bounds the opening only. store.ErrDamaged,
// consensus.ErrDamaged and consensus.ErrDataLoss mean that it must be rebuilt
// from its peers under a new server id.
func Open(ctx context.Context, c Config) (_ *Replica, err error) {
	c, err = c.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{cfg: c, log: c.Log, failed: make(chan error, 1)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("open ctrler: %w", err), r.Close())
			c.Streams.Close()
		}
	}()
	if err := durable.MkdirAll(c.Dir, 0o755); err != nil {
		return nil, err
	}
	if r.forming, err = loadForming(c); err != nil {
		return nil, err
	}
	if r.store, err = store.Open(store.Config{Dir: filepath.Join(c.Dir, "rows"), Log: c.Log}); err != nil {
		return nil, err
	}
	if err := r.load(); err != nil {
		return nil, err
	}
	r.raft, err = consensus.Open(ctx, consensus.Config{
		ID: c.ID, Dir: filepath.Join(c.Dir, raftDir), Machine: applier{r},
		Streams: c.Streams, Terms: c.Terms, Log: c.Log, Timing: c.Timing, Metrics: c.Metrics, Force: c.Force, Version: c.Version,
	})
	if err != nil {
		return nil, err
	}
	r.wg.Go(r.form)
	r.wg.Go(func() { r.raft.WhileLeading(r.ctx, r.lead, r.fail) })
	r.wg.Go(func() { _ = r.check(r.store.Scrub(r.ctx, r.cfg.Scrubbed)) }) // what is damaged ends the replica
	return r, nil
}

// Close stops the replica and waits for its goroutines. It is idempotent.
func (r *Replica) Close() error {
	r.closing.Do(func() {
		r.cancel()
		var errs []error
		if r.raft != nil {
			errs = append(errs, r.raft.Close())
		}
		r.wg.Wait()
		if r.store != nil {
			errs = append(errs, r.store.Close())
		}
		r.ended = errors.Join(errs...)
	})
	return r.ended
}

// Formed says whether this replica holds ctrler state: what gossip is to tell.
func (r *Replica) Formed() bool { return len(r.raft.Status().Servers) > 0 }

// Cluster returns the cluster record, false until it is known here.
func (r *Replica) Cluster() (placement.Cluster, bool) { return r.State().Cluster() }

// State returns what this replica has applied: newest config, registry, names.
func (r *Replica) State() *placement.State { return r.state.Load() }

// NewestKnown returns the number of the newest config applied here.
func (r *Replica) NewestKnown() uint64 { return r.State().Newest().Num }

// Registry returns the groups that exist, as known here. It must not be changed.
func (r *Replica) Registry() map[shard.GID]placement.Group { return r.State().Groups() }

// Changed returns a channel that is closed when State next changes. Take it
// before reading the state.
func (r *Replica) Changed() <-chan struct{} { return r.changed.Next() }

// Status is the Raft status of this replica, for display.
func (r *Replica) Status() consensus.Status { return r.raft.Status() }

// ServerID names this replica in the ctrler.
func (r *Replica) ServerID() string { return r.cfg.ID }

// Term answers another server's question for this one's term.
func (r *Replica) Term() uint64 { return r.raft.Term() }

// Transfer hands leadership to another voter, which is one of the servers in to if there are any.
func (r *Replica) Transfer(ctx context.Context, to ...string) error {
	return r.raft.Transfer(ctx, to...)
}

// DiskHangs says that the disk keeps a write of another replica waiting, for
// seconds already: a leader ends, so that another server with another disk leads.
func (r *Replica) DiskHangs() {
	if st := r.raft.Status(); st.Leading && len(st.Servers) > 1 {
		r.raft.Stall("its disk hangs")
	}
}

// Failed yields one error when the replica has failed; its owner closes it. See
// Open for what the error means.
func (r *Replica) Failed() <-chan error { return r.failed }

// fail records why this replica must stop; only the first reason is told.
func (r *Replica) fail(err error) {
	r.fault.Do(func() {
		if !errors.Is(err, version.ErrUnknown) && !errors.Is(err, consensus.ErrRecovering) { // The owner reports those.
			r.log.Error("ctrler replica stops", "server", r.cfg.ID, "reason", err)
		}
		r.failed <- err
	})
}

// check fails the replica if its files are at fault.
func (r *Replica) check(err error) error {
	if why := r.store.Fault(err); why != nil {
		r.fail(why)
	}
	return err
}

// load reads the state from the rows, after Open and after an installed snapshot.
func (r *Replica) load() error {
	v := r.store.View()
	defer v.Close()
	s, err := placement.Load(v)
	if v.Err() == nil && errors.Is(err, wire.ErrMalformed) { // The store has verified the rows.
		err = version.Unknown("%v", err)
	}
	if err := errors.Join(v.Err(), err); err != nil {
		return fmt.Errorf("loading the config history: %w", err)
	}
	r.publish(s)
	return nil
}

func (r *Replica) publish(s *placement.State) {
	if r.state.Swap(s) != s {
		r.changed.Wake()
	}
}

// applier is the consensus.Machine of a Replica, apart from it so that its
// methods are nobody else's to call.
type applier struct{ r *Replica }

var _ consensus.Machine = applier{}

func (a applier) Meta() consensus.Meta { return consensus.Meta(a.r.store.Meta()) }

func (a applier) Checkpoint() (consensus.Meta, error) {
	m, err := a.r.store.Checkpoint()
	return consensus.Meta(m), a.r.check(err)
}

func (a applier) Export(w export.Writer) (consensus.Meta, error) {
	m, err := a.r.store.Export(w)
	return consensus.Meta(m), a.r.check(err)
}

func (a applier) Install(stream io.Reader) error {
	if err := a.r.store.Install(stream); err != nil {
		return a.r.check(err)
	}
	return a.r.check(a.r.load())
}
