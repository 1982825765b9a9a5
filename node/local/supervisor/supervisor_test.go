package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/ctrler"
	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
	"shardkv/node/peers/catalog"
	"shardkv/node/peers/topology"
	"shardkv/store"
)

var errDiffers = &group.DiffersError{Index: 9, Shard: 3}

// rig is a supervisor of one slot over a real directory. It plays the replica,
// the disk and the peers.
type rig struct {
	Peers
	replica
	t    *testing.T
	cfg  Config
	s    *Supervisor
	sl   *slot
	stop func()
	log  strings.Builder

	failed                   chan error
	onClose                  func()
	quorum                   func() bool
	servers                  atomic.Pointer[[]consensus.Server]
	opens, probes            atomic.Int32
	open, short, full, alone atomic.Bool
	shortfall                atomic.Int64
	noRoom                   atomic.Bool
}

func (r *rig) Failed() <-chan error       { return r.failed }
func (r *rig) Close() error               { r.onClose(); r.open.Store(false); return nil }
func (r *rig) State() group.Disk          { return group.Disk{Short: r.short.Load()} }
func (r *rig) Has(int64) bool             { return !r.full.Load() }
func (r *rig) Probe(func())               { r.probes.Add(1) }
func (r *rig) Size() int64                { return 100 }
func (r *rig) Wake()                      {}
func (r *rig) Registry() catalog.Registry { return catalog.Registry{} }

func (r *rig) Raft() consensus.Status {
	return consensus.Status{Servers: *r.servers.Load(), NoRoom: r.noRoom.Load(), Shortfall: r.shortfall.Load()}
}

// Table names a leader whether or not there still is one.
func (r *rig) Table() *topology.Table {
	nodes := map[string]topology.Node{"b": {Answers: true}, "c": {Answers: !r.alone.Load()}}
	return &topology.Table{Nodes: nodes, Leaders: map[shard.GID]string{0: "b", 7: "b"}}
}

func (r *rig) Newest(context.Context) (_ shard.Config, err error) {
	if !r.quorum() {
		err = consensus.ErrNotLeader
	}
	return shard.Config{}, err
}

func (r *rig) Assent(ctx context.Context, _ shard.GID) (ctrler.Assent, error) {
	_, err := r.Newest(ctx)
	return ctrler.Assent{}, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var roles = map[string]config.Roles{"group": {Groups: []shard.GID{7}}, "ctrler": {Ctrler: true}}

func newRig(t *testing.T, roles config.Roles) *rig {
	dir, err := datadir.Open(config.Config{Name: "a", DataDir: t.TempDir()})
	must(t, err)
	must(t, dir.SetCluster(datadir.Cluster{ID: "k"}))
	r := &rig{t: t, failed: make(chan error, 1), onClose: func() {}}
	r.quorum = func() bool { return !r.alone.Load() }
	r.servers.Store(new([]consensus.Server))
	r.cfg = Config{Name: "a", Roles: roles, Dir: dir, Disk: r, Log: slog.New(slog.NewTextHandler(&r.log, nil))}
	r.start()
	t.Cleanup(func() { r.stop(); dir.Close() })
	return r
}

func (r *rig) start() {
	s, err := New(r.cfg)
	must(r.t, err)
	r.s, r.sl = s, s.all()[0]
	if r.sl.dir.GID == 0 {
		r.sl.watch = s.groupSlot(7).watch
	}
	r.sl.open = func(context.Context) (replica, error) {
		r.opens.Add(1)
		r.open.Store(true)
		return r, nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { s.Run(ctx, r, nil); close(done) }()
	r.stop = func() { cancel(); <-done }
	settle()
}

func settle() { <-time.After(time.Minute); synctest.Wait() }

func (r *rig) fail(err error) { r.failed <- err; settle() }

// onDisk returns the identity that a process would find if it started now.
func (r *rig) onDisk() datadir.ReplicaID {
	dir := r.cfg.Dir.Replica(r.sl.dir.GID)
	if err := dir.Load(); err != nil {
		r.t.Error(err)
	}
	return dir.ID()
}

// want checks the opens so far, the quarantined copies and how the problem ends.
func (r *rig) want(opens int32, copies int, problem string) {
	r.t.Helper()
	settle()
	got := strings.Join(r.s.Problems(), "\n")
	if r.opens.Load() != opens || len(r.sl.dir.Quarantined()) != copies ||
		!strings.HasSuffix(got, problem) || (got == "") != (problem == "") || strings.Contains(got, "\n") {
		r.t.Fatalf("%d opens, copies %v, problems %q; want %d, %d, %q", r.opens.Load(), r.sl.dir.Quarantined(), got, opens, copies, problem)
	}
}

func eachRole(t *testing.T, test func(*testing.T, *rig)) {
	for name, roles := range roles {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, newRig(t, roles)) }) })
	}
}

func TestUnknownFormatStaysStopped(t *testing.T) {
	for _, also := range []error{nil, store.ErrDamaged, consensus.ErrDataLoss, errDiffers} {
		eachRole(t, func(t *testing.T, r *rig) {
			before := r.onDisk()
			r.fail(errors.Join(also, version.Unknown("entry kind 99")))
			r.want(1, 0, "run that release on this host")
			if id := r.onDisk(); id.ServerID != before.ServerID || id.Condemned != "" || r.open.Load() || strings.Count(r.log.String(), "\n") != 1 {
				t.Errorf("with %v: %+v, log %q", also, id, &r.log)
			}
		})
	}
}

func TestOtherFaultsReopen(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		for i, err := range []error{consensus.ErrStalled, consensus.ErrHangs} {
			r.fail(err)
			if r.want(int32(2+i), 0, ""); r.probes.Load() != int32(i) {
				t.Errorf("%d disk probes after %v", r.probes.Load(), err)
			}
		}
	})
}

func TestNoRebuildWithoutQuorum(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		r.alone.Store(true)
		r.fail(store.ErrDamaged)
		r.want(2, 0, "")
		r.fail(errDiffers)
		r.stop()
		r.start()
		r.want(2, 0, "once a majority of the voters works without it")
		r.alone.Store(false)
		r.want(3, 0, " on a "+errDiffers.Error()+": rebuilding")
		r.wantKept(errDiffers.Error())
	})
}

func TestSimultaneousFailuresKeepAMajority(t *testing.T) {
	for _, voters := range []int{2, 3, 5} {
		for failing := 1; failing <= voters; failing++ {
			synctest.Test(t, func(t *testing.T) {
				var rigs []*rig
				for range voters {
					rigs = append(rigs, newRig(t, roles["group"]))
				}
				for _, r := range rigs[:failing] {
					r.quorum = func() bool {
						votes := 0
						for _, v := range rigs {
							if v.open.Load() && v.opens.Load() == 1 { // a successor has no vote yet
								votes++
							}
						}
						return votes > voters/2
					}
					r.failed <- errDiffers
				}
				settle()
				kept := voters
				for _, r := range rigs {
					kept -= len(r.cfg.Dir.Kept())
				}
				if sound := voters - failing; kept <= voters/2 || sound > voters/2 && kept != sound {
					t.Errorf("%d of %d voters failed, %d kept their state", failing, voters, kept)
				}
			})
		}
	}
}

func TestQuarantineLastsUntilReplaced(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		old := consensus.Server{ID: r.onDisk().ServerID, Voter: true}
		r.fail(store.ErrDamaged)
		r.want(2, 1, ": rebuilding")
		r.stop()
		r.start()
		successor := consensus.Server{ID: r.onDisk().ServerID, Voter: true}
		r.servers.Store(&[]consensus.Server{successor, old})
		r.want(3, 1, ": rebuilding")
		r.alone.Store(true)
		r.servers.Store(&[]consensus.Server{successor})
		r.want(3, 1, ": rebuilding")
		r.alone.Store(false)
		r.want(3, 0, "")
	})
}

func TestShortDiskEndsQuarantineOnlyWithQuorum(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		r.fail(store.ErrDamaged)
		r.alone.Store(true)
		r.short.Store(true)
		r.want(2, 1, ": rebuilding")
		r.alone.Store(false)
		r.want(2, 0, ": rebuilding")
		r.fail(store.ErrDamaged)
		r.want(3, 0, ": rebuilding")
	})
}

func TestQuarantineMakesRoomForTheSnapshot(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		r.fail(store.ErrDamaged)
		r.alone.Store(true)
		r.noRoom.Store(true)
		r.want(2, 1, ": rebuilding")
		r.alone.Store(false)
		r.want(2, 0, ": rebuilding")
	})
}

func TestLinkedReplicaStaysOnItsDisk(t *testing.T) {
	eachRole(t, func(t *testing.T, r *rig) {
		path, elsewhere := r.sl.dir.Path, filepath.Join(t.TempDir(), "replica")
		must(t, errors.Join(os.Rename(path, elsewhere), os.Symlink(elsewhere, path)))
		r.fail(store.ErrDamaged)
		r.want(2, 0, ": rebuilding")
		_, err := os.Readlink(path)
		must(t, err)
	})
}

// A node that ends while it closes a wrong replica must not reopen it as a sound one.
func TestVerdictSurvivesShutdown(t *testing.T) {
	for range 10 { // the failure races with the shutdown
		eachRole(t, func(t *testing.T, r *rig) {
			r.alone.Store(true)
			saved := false
			r.onClose = func() { saved = r.onDisk().Condemned != "" }
			r.failed <- errDiffers
			if r.stop(); !saved {
				t.Error("closed before the verdict was saved")
			}
		})
	}
	eachRole(t, func(t *testing.T, r *rig) {
		r.onClose = func() { r.failed <- errDiffers }
		if r.stop(); r.onDisk().Condemned == "" {
			t.Error("a verdict during Close was not saved")
		}
	})
}

// A full disk delays closing, but not the attempts to save the verdict.
func TestVerdictIsRetried(t *testing.T) {
	for _, full := range []bool{false, true} {
		eachRole(t, func(t *testing.T, r *rig) {
			r.alone.Store(true)
			r.full.Store(full)
			block := filepath.Join(r.sl.dir.Path, "replica.json.tmp")
			must(t, os.Mkdir(block, 0o750))
			if r.fail(errDiffers); r.onDisk().Condemned != "" {
				t.Fatal("the write was not blocked")
			}
			must(t, os.Remove(block))
			if r.want(1, 0, "works without it"); r.onDisk().Condemned == "" || r.open.Load() != full {
				t.Errorf("disk full: %v, open: %v, %+v", full, r.open.Load(), r.onDisk())
			}
			r.full.Store(false)
			if settle(); r.open.Load() {
				t.Error("still open with room")
			}
		})
	}
}

func TestRebuilt(t *testing.T) {
	for _, c := range []struct {
		st   consensus.Status
		want bool
	}{
		{consensus.Status{}, false},
		{consensus.Status{LeaderID: "b.1", Servers: []consensus.Server{{ID: "b.1", Voter: true}}}, false},
		{consensus.Status{LeaderID: "b.1", Servers: []consensus.Server{{ID: "a.1"}}}, false},
		{consensus.Status{LeaderID: "b.1", Applied: 4, Commit: 9, Servers: []consensus.Server{{ID: "a.1"}}}, false},
		{consensus.Status{LeaderID: "b.1", Applied: 9, Commit: 9, Servers: []consensus.Server{{ID: "a.1"}}}, true},
		{consensus.Status{Servers: []consensus.Server{{ID: "a.1", Voter: true}}}, true},
	} {
		if got := rebuilt(c.st, "a.1"); got != c.want {
			t.Errorf("%+v: %v", c.st, got)
		}
	}
}

func TestRecoveryLogsNoError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, roles["group"])
		r.fail(errRecovery)
		if log := r.log.String(); r.opens.Load() != 2 || strings.Contains(log, "ERROR") {
			t.Errorf("%d opens:\n%s", r.opens.Load(), log)
		}
	})
}

func TestOldDataMakesWayForSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, roles["group"])
		r.servers.Store(&[]consensus.Server{{ID: r.onDisk().ServerID, Voter: true}, {ID: "b.1", Voter: true}, {ID: "c.1", Voter: true}})
		r.shortfall.Store(r.Size() + 1)
		r.want(1, 0, "") // it would not fit anyway
		r.alone.Store(true)
		r.shortfall.Store(r.Size())
		r.want(1, 0, "") // its vote is needed
		r.noRoom.Store(true)
		r.alone.Store(false)
		r.want(2, 0, "beside its old data: rebuilding")
	})
}
