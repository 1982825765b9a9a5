package consensus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/workers"
	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/consensus/raftnet"
	"shardkv/internal/consensus/snapshot"
)

// never is for the library's own timer of snapshots: checkpoint.go decides.
const never = 1000 * time.Hour

// electionWrites is how many writes an election may wait for. The candidate and then a voter each
// store the term, the term of the vote, and the vote.
const electionWrites = 6

// Replica is one member of a Raft group.
type Replica struct {
	c       Config
	life    *life
	raft    *raft.Raft
	trans   *raftnet.Transport
	log     *raftlog.Log
	snaps   *snapshot.Store
	fsm     *applier
	running atomic.Bool // raft is set

	changes chan struct{} // woken, coalesced, when its standing changed or it failed
	flight  flight
	reads   reads
	handing handing
	member  sync.Mutex // one membership change at a time

	lock      *os.File
	loops     sync.WaitGroup
	proposals *workers.Pool[proposal]
	shutdown  func() raft.Future
	ended     chan struct{} // closed once the library's goroutines have ended
	closeOnce sync.Once
	closeErr  error
}

// hooks are the faults that tests of this package inject.
type hooks struct {
	store func(raft.LogStore) raft.LogStore
	sync  func() error
	meta  func()
	space func(dir string) (free, total int64, err error)
}

// Open starts the replica in c.Dir. ctx bounds the opening only.
//
// Errors: ErrDataLoss and ErrDamaged tell the owner to rebuild the replica
// under a new id; version.ErrUnknown to keep its files for a newer release;
// others are of the file system or the machine.
func Open(ctx context.Context, c Config) (*Replica, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{c: c, life: newLife(), changes: make(chan struct{}, 1), ended: make(chan struct{})}
	r.reads.wanted = make(chan struct{}, 1)
	r.proposals = workers.New(r.carry, func(work func()) { go work() }, r.life.down)
	if err := r.open(ctx); err != nil {
		r.life.end(nil)
		close(r.life.opened)
		c.Streams.Cut()
		if rerr := errors.Join(r.release(), c.Streams.Close()); rerr != nil {
			c.Log.Warn("release after a failed open", "reason", rerr)
		}
		return nil, fmt.Errorf("open replica %s: %w", c.ID, err)
	}
	r.log.Arm()
	r.running.Store(true)
	close(r.life.opened)
	r.start()
	return r, nil
}

func (r *Replica) open(ctx context.Context) error {
	if err := durable.MkdirAll(r.c.Dir, 0o700); err != nil {
		return err
	}
	lock, err := Lock(r.c.Dir)
	if err != nil {
		return err
	}
	r.lock = lock
	c := r.c
	r.log, err = raftlog.Open(raftlog.Config{
		Dir: c.Dir, SegmentBytes: c.Bounds.SegmentBytes, CacheEntries: c.Bounds.CacheEntries, CacheBytes: c.Bounds.CacheBytes,
		CachePool: c.Shared.LogCaches, SlowWrite: c.Timing.Election / electionWrites,
		Stall: c.Timing.StoreStall, Fail: r.fail, Stored: c.Metrics.Stored, Logger: newLogger(c.Log),
		WrapStore: c.hooks.store, BeforeSync: c.hooks.sync, BeforeMetaWrite: c.hooks.meta,
	})
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	r.fsm = newApplier(c, r.fail, r.life.isDown)
	r.snaps, err = snapshot.Open(snapshot.Config{
		Dir: c.Dir, Machine: snapshotMachine{r.fsm}, Log: r.log, TrailingBytes: c.Bounds.TrailingBytes,
		Slowest: func() uint64 { return r.trans.Slowest() }, Space: c.hooks.space, Logger: c.Log,
		Checkpointed: r.checkpointed, Installed: c.Metrics.Installed,
	})
	if err != nil {
		return err
	}
	r.fsm.snaps = r.snaps
	if err := r.verify(ctx); err != nil {
		return err
	}
	if err := r.undoHalfBootstrap(); err != nil {
		return fmt.Errorf("read the vote: %w", err)
	}
	if err := r.force(); err != nil {
		return fmt.Errorf("force a new membership: %w", err)
	}
	if err := r.loadHistory(); err != nil {
		return err
	}
	return r.launch()
}

// Where the library keeps the term, and that of its vote, in its StableStore.
var (
	termKey = []byte(raftlog.TermKey)
	voteKey = []byte("LastVoteTerm")
)

// verify compares what machine, log and floor say, before the library trusts
// them, and reads what it is going to replay.
func (r *Replica) verify(ctx context.Context) error {
	first, err := r.log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := r.log.LastIndex()
	if err != nil {
		return err
	}
	term, err := r.log.GetUint64(termKey)
	if err != nil {
		return fmt.Errorf("read the term: %w", err)
	}
	m, floor := r.fsm.meta(), r.snaps.Floor().Index
	switch {
	case term < max(m.Term, r.snaps.Floor().Term):
		return fmt.Errorf("%w: term %d was reached, %d is remembered: the vote is lost", ErrDataLoss, max(m.Term, r.snaps.Floor().Term), term)
	case m.Index > 0 && len(m.Membership) == 0:
		return fmt.Errorf("%w: machine stands at %d but knows no membership", ErrDataLoss, m.Index)
	case last > 0 && first > m.Index+1:
		return fmt.Errorf("%w: machine stands at %d, the log begins at %d", ErrDataLoss, m.Index, first)
	case last == 0 && m.Index < floor:
		return fmt.Errorf("%w: machine stands at %d, a checkpoint at %d was made, the log is empty", ErrDataLoss, m.Index, floor)
	case m.Index > max(last, floor):
		// What is applied was in the log and acknowledged: the log has lost it,
		// and maybe more behind it.
		return fmt.Errorf("%w: machine stands at %d, the log ends at %d", ErrDataLoss, m.Index, last)
	}
	if last < m.Index {
		r.log.SetInstalled(m.Index, m.Term)
	}
	var l raft.Log
	for i := max(m.Index+1, first); i <= last && last > 0; i++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.log.GetLog(i, &l); err != nil {
			return err
		}
		if err := checkEntry(&l); err != nil {
			return err
		}
	}
	_, err = r.snaps.List() // the library would flatten this error
	return err
}

// launch starts the library, whose constructor panics on a log it cannot read.
func (r *Replica) launch() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	t := r.c.Timing
	conf := &raft.Config{
		ProtocolVersion:          raft.ProtocolVersionMax,
		LocalID:                  raft.ServerID(r.c.ID),
		HeartbeatTimeout:         t.Election,
		ElectionTimeout:          t.Election,
		LeaderLeaseTimeout:       t.Election,
		CommitTimeout:            t.Commit,
		MaxAppendEntries:         raftnet.MaxAppendEntries,
		BatchApplyCh:             true,
		SnapshotInterval:         never,
		SnapshotThreshold:        1 << 62,
		TrailingLogs:             raftlog.MinTrailing, // compactLimit keeps more
		NoSnapshotRestoreOnStart: true,                // the machine is durable by itself
		NoLegacyTelemetry:        true,
		Logger:                   newLogger(r.c.Log),
	}
	r.trans = raftnet.New(raftnet.Config{
		ID: r.c.ID, Streams: r.c.Streams, Logger: newLogger(r.c.Log), Timeout: t.RPC, Election: t.Election, Commit: t.Commit,
		Leads: r.leads, Follows: r.follows, Left: r.left, Leaderless: r.leaderless, Voters: r.voterIDs, Down: r.life.down,
		LastEntry: r.lastEntry, Admit: r.admit, Receive: r.snaps.Receive, Shortcut: r.shortcut, WaitDurable: r.log.WaitDurable,
		History: r.History, Confirm: r.stillLeads, Met: r.fsm.history.met, Version: r.c.Version,
		Diverged: func() { r.fail(ErrDiverged) },
	})
	r.log.Hooks = raftlog.Hooks{
		CompactLimit: r.compactLimit, Overlap: r.mayOverlap, Appended: r.appended,
		Consumed: func() uint64 { return min(r.fsm.meta().Index, r.trans.Slowest()) },
	}
	rf, err := raft.NewRaft(conf, r.fsm, r.log, &longLease{StableStore: r.log, conf: conf}, r.snaps, r.trans)
	if err != nil {
		return err
	}
	r.raft, r.shutdown = rf, sync.OnceValue(rf.Shutdown) // only its first future waits for the library's goroutines
	return nil
}

func (r *Replica) appended(logs []*raft.Log, bytes int) {
	r.fsm.history.appended(logs...)
	r.trans.Appended(logs[len(logs)-1].Index, bytes)
}

// lastEntry returns zeros if the log has no entry that can be read.
func (r *Replica) lastEntry() (index, term uint64) {
	var l raft.Log
	last, err := r.log.LastIndex()
	if err != nil || r.log.GetLog(last, &l) != nil {
		return 0, 0
	}
	return l.Index, l.Term
}

// start runs the loops of the replica itself.
func (r *Replica) start() {
	r.loops.Go(r.follow)
	r.loops.Go(r.checkpoints)
	r.loops.Go(r.saveHistory)
	go r.probes() // Close does not wait for voters that are silent
}

// Term is this server's current term, the answer to a peer's probe. It is 0
// once the replica has failed or closed, which confirms nothing.
func (r *Replica) Term() uint64 {
	if r.life.isDown() {
		return 0
	}
	return r.raft.CurrentTerm()
}
