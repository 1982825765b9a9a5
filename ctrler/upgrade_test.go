package ctrler

import (
	"errors"
	"log/slog"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/consensus"
	"shardkv/internal/version"
	"shardkv/store"
)

// storeOnly returns a replica without Raft, and a function that applies one entry to it.
func storeOnly(t *testing.T) (*Replica, func(index uint64, data []byte) any) {
	s, err := store.Open(store.Config{Dir: t.TempDir(), ReserveBytes: 1 << 20})
	must(t, err)
	t.Cleanup(func() { s.Close() })
	r := &Replica{store: s, log: slog.New(slog.DiscardHandler), failed: make(chan error, 1)}
	must(t, r.load())
	return r, func(index uint64, data []byte) any {
		return applier{r}.Apply([]consensus.Entry{{Index: index, Term: 1, Kind: consensus.Command, Data: data}})[0]
	}
}

func TestVersionIsKeptAndNeverFalls(t *testing.T) {
	r, apply := storeOnly(t)
	if v := r.State().Version(); v != version.V1 {
		t.Fatalf("an empty log is at version %d", v)
	}
	apply(1, placement.Upgrade{To: version.V2}.Append(nil))
	apply(2, placement.Upgrade{To: version.V1}.Append(nil))
	must(t, r.load())
	if v := r.State().Version(); v != version.V2 {
		t.Errorf("version %d after loading", v)
	}
	b := r.store.Begin()
	b.Put([]byte("v"), []byte{byte(version.Latest + 1)})
	must(t, b.Commit(store.Meta{Index: 3, Term: 1}))
	if err := r.load(); !errors.Is(err, version.ErrUnknown) {
		t.Errorf("rows of a newer version: %v", err)
	}
}

// If this fails, an entry of a newer release crashes the process or is skipped.
func TestUnknownEntryStopsTheReplica(t *testing.T) {
	known := placement.Introduce{}.Append(nil)
	for name, entry := range map[string][]byte{
		"format version":  {99, 1},
		"kind":            {1, 99},
		"field":           append(placement.Introduce{}.Append(nil), 0),
		"cluster version": placement.Upgrade{To: version.Latest + 1}.Append(nil),
	} {
		r, apply := storeOnly(t)
		apply(1, known)
		if apply(2, entry) != errNotApplied || apply(3, known) != errNotApplied || r.store.Meta().Index != 1 {
			t.Fatalf("unknown %s: the store went on to entry %d", name, r.store.Meta().Index)
		}
		if err := <-r.Failed(); !errors.Is(err, version.ErrUnknown) || errors.Is(err, store.ErrDamaged) {
			t.Errorf("unknown %s: %v", name, err)
		}
	}
}
