package consensus

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"

	"shardkv/internal/durable"
	"shardkv/internal/failpoint"
	"shardkv/internal/workers"
)

// maxAppendEntries bounds one AppendEntries call, one append of the leader and
// one Apply, in entries: the library does not count bytes, ours are up to 1 MiB
// as a rule.
const maxAppendEntries = 32

// never is for the library's own timer of snapshots: checkpoint.go decides.
const never = 1000 * time.Hour

// Replica is one member of a Raft group.
type Replica struct {
	c       Config
	life    *life
	raft    *raft.Raft
	trans   *transport
	journal *entryLog
	snaps   *snapshots
	fsm     *applier
	guard   *guard

	changes chan struct{} // woken, coalesced, when its standing changed or it failed
	flight  flight
	reads   reads
	handing handing
	member  sync.Mutex // one membership change at a time

	wal       *wal.WAL
	segments  *segmentFiles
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
	store func(raft.LogStore) raft.LogStore // between entryLog and raft-wal
	free  func(dir string) (int64, error)   // in place of freeSpace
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
	r.guard = &guard{fail: r.fail, stall: c.Timing.StoreStall}
	if err := r.open(ctx); err != nil {
		r.life.end(nil)
		close(r.life.opened)
		c.Streams.Cut()
		if rerr := errors.Join(r.release(), c.Streams.Close()); rerr != nil {
			c.Log.Warn("release after a failed open", "reason", rerr)
		}
		return nil, fmt.Errorf("open replica %s: %w", c.ID, err)
	}
	r.guard.armed.Store(true)
	close(r.life.opened)
	r.start()
	return r, nil
}

func (r *Replica) open(ctx context.Context) error {
	dir := filepath.Join(r.c.Dir, logDir)
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	lock, err := takeLock(r.c.Dir)
	if err != nil {
		return err
	}
	r.lock = lock
	meta, err := checkLog(dir)
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	if r.wal, r.segments, err = openLog(dir, r.c, meta); err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	var store raft.LogStore = r.wal
	if r.c.hooks.store != nil {
		store = r.c.hooks.store(store)
	}
	held := filepath.Join(r.c.Dir, heldFile)
	if err := bringBack(store, held); err != nil {
		return err
	}
	if r.journal, err = newEntryLog(store, r.guard, r.c.Bounds, r.c.Metrics.Stored, dirBytes(dir)); err != nil {
		return err
	}
	r.journal.held, r.journal.syncing, r.journal.ahead = held, r.segments.syncing, r.ahead
	r.fsm = newApplier(r.c, r.fail, r.life.isDown)
	r.snaps = &snapshots{dir: r.c.Dir, machine: r.c.Machine, fsm: r.fsm, log: r.c.Log, metrics: r.c.Metrics, journal: r.journal,
		trailingBytes: r.c.Bounds.TrailingBytes, room: r.c.room}
	r.fsm.snaps, r.journal.cut = r.snaps, r.snaps.cut
	if r.snaps.floor, err = readRecord(r.snaps.path(floorFile)); err != nil {
		return err
	}
	if err := r.snaps.resume(); err != nil {
		return err
	}
	if err := r.verify(ctx); err != nil {
		return err
	}
	if err := r.undoHalfBootstrap(); err != nil {
		return fmt.Errorf("read the vote: %w", err)
	}
	return r.launch()
}

// checkLog reads what the log is made of, before the library trusts its files.
// Segments without the file that names them are damage. Without segments the log
// is still to be made.
func checkLog(dir string) (*metaStore, error) {
	meta, found, err := openMeta(dir)
	if err != nil {
		return nil, err
	}
	if found {
		for _, info := range meta.now.Load().Log.Segments {
			if err := checkSegmentFormat(dir, info); err != nil {
				return nil, err
			}
		}
		return meta, checkTail(dir, meta.now.Load().Log)
	}
	if _, err := os.Stat(filepath.Join(dir, olderMeta)); err == nil {
		// Not damage: what is whole must not be made anew, on all replicas perhaps.
		return nil, fmt.Errorf("consensus: %s was written by an older version of shardkv: run that one, or remove this replica while a majority of the others is whole", dir)
	}
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err == nil && len(segments) > 0 {
		err = fmt.Errorf("%w: %s is missing from %s", ErrDamaged, metaFile, dir)
	}
	return meta, err
}

// openLog opens the log, to be closed before its files. What the library calls
// corrupt is damage, and so is a segment that is gone.
func openLog(dir string, c Config, meta *metaStore) (*wal.WAL, *segmentFiles, error) {
	files, err := openSegmentFiles(dir, c.Bounds.SegmentBytes, c.Log)
	if err != nil {
		return nil, nil, err
	}
	meta.wait = files.syncing.wait
	log, err := wal.Open(dir, wal.WithSegmentSize(c.Bounds.SegmentBytes), wal.WithLogger(newLogger(c.Log)),
		wal.WithSegmentFiler(filer{segment.NewFiler(dir, files)}), wal.WithMetaStore(meta))
	if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, nil, errors.Join(err, files.close())
	}
	return log, files, nil
}

// Where the library keeps the term, and that of its vote, in its StableStore.
var (
	termKey = []byte("CurrentTerm")
	voteKey = []byte("LastVoteTerm")
)

// verify compares what machine, log and floor say, before the library trusts
// them, and reads what it is going to replay.
func (r *Replica) verify(ctx context.Context) error {
	first, err := r.journal.FirstIndex()
	if err != nil {
		return err
	}
	last, err := r.journal.LastIndex()
	if err != nil {
		return err
	}
	term, err := r.wal.GetUint64(termKey)
	if err != nil {
		return fmt.Errorf("read the term: %w", err)
	}
	m, floor := r.fsm.meta(), r.snaps.floor.index
	switch {
	case term < max(m.Term, r.snaps.floor.term):
		return fmt.Errorf("%w: term %d was reached, %d is remembered: the vote is lost", ErrDataLoss, max(m.Term, r.snaps.floor.term), term)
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
		r.journal.installed.Store(&raft.SnapshotMeta{Index: m.Index, Term: m.Term})
	}
	var l raft.Log
	for i := max(m.Index+1, first); i <= last && last > 0; i++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.journal.GetLog(i, &l); err != nil {
			return err
		}
		if err := checkEntry(&l); err != nil {
			return err
		}
	}
	_, err = r.snaps.List() // the library would flatten this error
	return err
}

// undoHalfBootstrap makes a server empty again whose bootstrap was cut off by a
// crash: the library writes term 1 first and the entry after, and would take
// the former for state. Nobody leads or votes in term 1 otherwise.
func (r *Replica) undoHalfBootstrap() error {
	last, err := r.journal.LastIndex()
	if err != nil || last > 0 || r.fsm.meta().Index > 0 || r.snaps.floor.index > 0 {
		return err
	}
	term, err := r.wal.GetUint64(termKey)
	if err != nil {
		return err
	}
	voted, err := r.wal.GetUint64(voteKey)
	if err != nil || term != 1 || voted != 0 {
		return err
	}
	return r.wal.SetUint64(termKey, 0)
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
		MaxAppendEntries:         maxAppendEntries,
		BatchApplyCh:             true,
		SnapshotInterval:         never,
		SnapshotThreshold:        1 << 62,
		TrailingLogs:             r.c.Bounds.TrailingEntries,
		NoSnapshotRestoreOnStart: true, // the machine is durable by itself
		NoLegacyTelemetry:        true,
		Logger:                   newLogger(r.c.Log),
	}
	r.trans = newTransport(r.c, r.journal.syncing, r.follows, r.left, r.voterIDs, r.admit)
	r.trans.leads, r.trans.down, r.journal.appended = r.leads, r.life.down, r.trans.appended
	r.trans.leaderless = r.leaderless
	r.snaps.slowest = r.trans.slowest
	r.journal.passed = func() uint64 { return min(r.fsm.meta().Index, r.trans.slowest()) }
	rf, err := raft.NewRaft(conf, r.fsm, r.journal, stableStore{r.wal, r.guard}, r.snaps, r.trans)
	if err != nil {
		return err
	}
	r.raft, r.shutdown = rf, sync.OnceValue(rf.Shutdown) // only its first future waits for the library's goroutines
	return nil
}

// start runs the loops of the replica itself.
func (r *Replica) start() {
	r.loops.Go(r.follow)
	r.loops.Go(r.checkpoints)
	go r.probes() // Close does not wait for voters that are silent
}

// Bootstrap writes exactly this configuration as the first of the group. Every
// one of its servers may call it with the same servers; nobody else ever.
// ErrNotEmpty if there is state, also from a peer that was faster.
func (r *Replica) Bootstrap(servers []Server) error {
	if err := r.life.enter(); err != nil {
		return err
	}
	defer r.life.calls.Done()
	failpoint.Hit("consensus.bootstrap.before")
	err := endWith(r.raft.BootstrapCluster(configurationOf(servers)), r.life.down).Error() // a disk that refuses the term fails the replica
	if err == raft.ErrCantBootstrap {
		return ErrNotEmpty
	}
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	failpoint.Hit("consensus.bootstrap.after")
	return nil
}

// Term is this server's current term, the answer to a peer's probe. It is 0
// once the replica has failed or closed, which confirms nothing.
func (r *Replica) Term() uint64 {
	if r.life.isDown() {
		return 0
	}
	return r.raft.CurrentTerm()
}
