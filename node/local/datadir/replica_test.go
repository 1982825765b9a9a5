package datadir

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/group"
	"shardkv/internal/base/durable"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// damages calls try with each byte of a file flipped, and with each shorter file.
func damages(t *testing.T, path string, try func() error) {
	t.Helper()
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for n := range whole {
		flipped := slices.Clone(whole)
		flipped[n] ^= 4
		for _, b := range [][]byte{flipped, whole[:n]} {
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := try(); !errors.Is(err, durable.ErrDamaged) {
				t.Errorf("%s, byte %d of %q: %v, want it to be damaged", filepath.Base(path), n, b, err)
			}
		}
	}
	if err := os.WriteFile(path, whole, 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestDamagedIdentity: a node never starts as somebody else because of a
// flipped bit, and says what to do.
func TestDamagedIdentity(t *testing.T) {
	c := testConfig(t.TempDir())
	open := func() error {
		d, err := Open(c)
		if err == nil {
			return d.Close()
		}
		if !strings.Contains(err.Error(), "start with an empty data directory") {
			t.Error(err)
		}
		return err
	}
	d, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	k := Cluster{ID: "k1", Name: c.Cluster.Name, Shards: c.Cluster.Shards, Placement: c.Cluster.Placement}
	if err := errors.Join(d.SetCluster(k), d.Close()); err != nil {
		t.Fatal(err)
	}
	damages(t, filepath.Join(c.DataDir, nodeFile), open)
	damages(t, filepath.Join(c.DataDir, clusterFile), open)
	if err := open(); err != nil {
		t.Error(err)
	}
}

// twice damages a file in its version and in the name of its checksum, which makes
// it look like one of another program.
func twice(t *testing.T, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for old, changed := range map[string]string{`"version": 1`: `"version": 3`, `"checksum"`: `"checks5m"`} {
		if !bytes.Contains(b, []byte(old)) {
			t.Fatalf("no %s in %s", old, b)
		}
		b = bytes.Replace(b, []byte(old), []byte(changed), 1)
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// If this fails, a damaged id of the ctrler's replica keeps it down before the
// cluster has formed; or what it promised or holds is given up under it.
func TestDamagedCtrlerID(t *testing.T) {
	for what, c := range map[string]struct {
		holds string // a file beside it
		spoil func(path string)
		anew  bool
	}{
		"nothing promised":     {"", func(path string) { os.Truncate(path, 9) }, true},
		"looks like a later":   {"", func(path string) { twice(t, path) }, true},
		"promised":             {"PROMISE", func(path string) { os.Truncate(path, 9) }, false},
		"promised, and no id":  {"PROMISE", func(path string) { os.Remove(path) }, false},
		"has a log":            {"raft/floor", func(path string) { os.Truncate(path, 9) }, false},
		"its log is damaged":   {"raft/log/meta", func(path string) { os.Truncate(path, 9) }, false},
		"its segment has rows": {"raft/log/1.wal", func(path string) { os.Truncate(path, 9) }, false},
	} {
		d, err := Open(testConfig(t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		r := d.Replica(0)
		if err := r.Load(); err != nil {
			t.Fatal(err)
		}
		old := r.ID().ServerID
		if c.holds != "" {
			path := d.Path(ctrlerDir, c.holds)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(path, []byte("x"), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		c.spoil(d.Path(ctrlerDir, replicaFile))
		r = d.Replica(0)
		err = r.Load()
		now := r.ID().ServerID
		if c.anew && (err != nil || now == "" || now == old) {
			t.Errorf("%s: %v, id %q after %q", what, err, now, old)
		}
		if !c.anew && (!errors.Is(err, durable.ErrDamaged) || now != "") {
			t.Errorf("%s: %v, id %q", what, err, now)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// usedReplica returns a replica of group 7 that has state.
func usedReplica(t *testing.T) (*Dir, *Replica) {
	d, err := Open(testConfig(t.TempDir()))
	must(t, err)
	t.Cleanup(func() { d.Close() })
	r := d.Replica(7)
	must(t, errors.Join(r.Load(), r.EnterEpoch(3, nil, shard.Empty(8)), os.Mkdir(logOf(r), 0o750)))
	return d, r
}

func logOf(r *Replica) string { return filepath.Join(r.Path, group.RaftDir) }

// Only damage leads to a rebuild, so it must be told from a newer format. Neither deletes state.
func TestDamagedReplicaFiles(t *testing.T) {
	d, r := usedReplica(t)
	idPath, basePath := filepath.Join(r.Path, replicaFile), filepath.Join(r.Path, baseFile)
	load := func() error {
		r := d.Replica(7)
		err := r.Load()
		if id := r.ID(); id.ServerID != "" || id.Epoch != 0 || absent(logOf(r)) {
			t.Errorf("after %v: id %+v, state deleted: %v", err, id, absent(logOf(r)))
		}
		return err
	}
	base := func() error { _, err := r.Base(); return err }
	want := func(kind error, errs ...error) {
		t.Helper()
		for _, err := range errs {
			if !errors.Is(err, kind) || errors.Is(err, durable.ErrDamaged) && errors.Is(err, version.ErrUnknown) {
				t.Errorf("%v, want only %v", err, kind)
			}
		}
	}
	damages(t, idPath, load)
	damages(t, basePath, base)
	if got, err := r.Base(); err != nil || len(got.Owners) != 8 {
		t.Errorf("base %v, %v", got, err)
	}
	twice(t, idPath)
	want(durable.ErrDamaged, load())
	must(t, errors.Join(os.Remove(idPath), os.Remove(basePath)))
	want(durable.ErrDamaged, load(), base())
	must(t, errors.Join(writeJSON(idPath, ReplicaID{Version: formatOne + 1}), durable.WriteSealed(basePath, []byte{99})))
	want(version.ErrUnknown, load(), base())
}

// A damaged id that no state depends on must not keep a group from forming.
func TestDamagedReplicaWithoutState(t *testing.T) {
	d, old := usedReplica(t)
	r := d.Replica(7)
	must(t, errors.Join(os.Remove(logOf(r)), os.Truncate(filepath.Join(r.Path, replicaFile), 9), r.Load()))
	if id := r.ID(); id.ServerID == "" || id.ServerID == old.ID().ServerID || id.Condemned != "" {
		t.Errorf("%+v", id)
	}
}

func TestResetEndsCondemnation(t *testing.T) {
	d, old := usedReplica(t)
	old.Condemn("differs")
	r := d.Replica(7)
	must(t, errors.Join(old.Save(), r.Load()))
	if id := r.ID(); id.ServerID != old.ID().ServerID || id.Condemned != "differs" {
		t.Errorf("reloaded as %+v", id)
	}
	must(t, r.Reset())
	if id := r.ID(); id.ServerID == old.ID().ServerID || shard.NodeOf(id.ServerID) != d.Node() || id.Epoch != 0 || id.Condemned != "" || !absent(logOf(r)) {
		t.Errorf("reset to %+v, state deleted: %v", id, absent(logOf(r)))
	}
}

func TestNewEpochKeepsOnlyAFoundersID(t *testing.T) {
	for _, founder := range []bool{false, true} {
		_, r := usedReplica(t)
		old, founders := r.ID().ServerID, []string{"other.1"}
		if founder {
			founders = append(founders, old)
		}
		must(t, r.EnterEpoch(4, founders, shard.Empty(8)))
		if id := r.ID(); (id.ServerID == old) != founder || (id.Founders != nil) != founder || id.Epoch != 4 || !absent(logOf(r)) {
			t.Errorf("founder %v: %+v", founder, id)
		}
	}
}

func TestQuarantineKeepsFirstAndLatest(t *testing.T) {
	d, r := usedReplica(t)
	var ids []string
	for range 4 {
		ids = append(ids, r.ID().ServerID)
		_, err := r.Quarantine()
		r = d.Replica(7) // as after a crash
		must(t, errors.Join(err, r.Load()))
	}
	if entries, _ := os.ReadDir(d.Path(groupsDir)); len(entries) != 3 || slices.Contains(ids, r.ID().ServerID) {
		t.Fatalf("%v, id %+v after %v", entries, r.ID(), ids)
	}
	for i, path := range r.Quarantined() {
		r = d.Replica(7)
		must(t, errors.Join(os.RemoveAll(r.Path), os.Rename(path, r.Path), r.Load()))
		if r.ID().ServerID != ids[3*i] || i == 0 && absent(logOf(r)) {
			t.Errorf("%s restored as %+v, of %v", path, r.ID(), ids)
		}
	}
}

// A write that hangs must not keep the node from reporting on its replicas.
func TestIDDoesNotWaitForTheDisk(t *testing.T) {
	d, _ := usedReplica(t)
	r := d.Replica(8)
	fifo := filepath.Join(r.Path, replicaFile+".tmp")
	must(t, errors.Join(r.Load(), syscall.Mkfifo(fifo, 0o600)))
	r.Condemn(strings.Repeat("x", 2<<20)) // more than a pipe holds
	written := make(chan error)
	go func() { written <- r.Save() }()
	reader, err := os.Open(fifo) // returns once the write has begun
	must(t, err)
	rescue := time.AfterFunc(5*time.Second, func() { reader.Close() })
	if r.ID(); !rescue.Stop() {
		t.Error("ID waited for the write")
	}
	reader.Close()
	<-written
}
