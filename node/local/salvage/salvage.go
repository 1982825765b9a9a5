// Package salvage reads the replica in a directory that no node has open, such as a kept copy.
//
// It applies the rest of the log in memory, so the replica's data stays as it is. That includes
// the entries which are not known to be committed, since any of them may have been acknowledged.
package salvage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/backup"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/node/access/users"
	"shardkv/node/local/datadir"
	"shardkv/store"
)

// Read calls save with the replica's content as a cut. That has the keys of a group, or the
// settings of the ctrler. page returns the keys from a cursor on.
func Read(ctx context.Context, path string, save func(cut backup.Cut, page func(backup.Cursor) (backup.Page, error)) error) (err error) {
	dir, err := datadir.OpenCopy(path)
	if err != nil {
		return err
	}
	rowsDir := filepath.Join(dir.Path, group.RowsDir)
	if _, err := os.Stat(rowsDir); err != nil {
		return fmt.Errorf("the replica has no data: %w", err)
	}
	log, err := consensus.OpenLog(filepath.Join(dir.Path, group.RaftDir))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	s, err := store.Open(store.Config{Dir: rowsDir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	r := replica{dir: dir, log: log, store: s, rows: s.Begin()}
	defer r.rows.Discard()
	if dir.GID == 0 {
		cut, err := r.settings(ctx)
		if err != nil {
			return err
		}
		return save(cut, nil)
	}
	view, err := r.keys(ctx)
	if err != nil {
		return err
	}
	cut := backup.Salvaged(dir.GID, view)
	cut.ID = rand.Uint64()
	return save(cut, func(from backup.Cursor) (backup.Page, error) {
		page := backup.Export(view, r.rows, cut.Sources[0], from, backup.PageBytes)
		return page, r.rows.Err()
	})
}

type replica struct {
	dir   *datadir.Replica
	log   *consensus.StoredLog
	store *store.Store
	rows  *store.Batch // never committed
}

// keys returns a group's state at the end of its log.
func (r replica) keys(ctx context.Context) (*machine.View, error) {
	base, err := r.dir.Base()
	if err != nil {
		return nil, err
	}
	stored := r.store.View()
	defer stored.Close()
	m, err := machine.Load(machine.Config{GID: r.dir.GID, Epoch: r.dir.ID().Epoch, Base: base}, stored)
	if err := errors.Join(stored.Err(), err); err != nil {
		return nil, err
	}
	err = r.log.Replay(ctx, consensus.Meta(r.store.Meta()), func(command []byte) error {
		_, err := m.Apply(r.rows, command)
		return errors.Join(err, r.rows.Err())
	})
	return m.Publish(), err
}

// settings returns the ctrler's settings at the end of its log.
func (r replica) settings(ctx context.Context) (backup.Cut, error) {
	stored := r.store.View()
	defer stored.Close()
	state, err := placement.Load(stored)
	if err := errors.Join(stored.Err(), err); err != nil {
		return backup.Cut{}, err
	}
	err = r.log.Replay(ctx, consensus.Meta(r.store.Meta()), func(command []byte) error {
		c, err := placement.ReadCommand(slices.Clone(command))
		if err == nil {
			state, _ = state.Step(r.rows, c)
		}
		return errors.Join(err, r.rows.Err())
	})
	cluster, _ := state.Cluster()
	saved := &backup.Settings{Cluster: cluster.ID, Users: users.Saved(state.Users()), Events: state.Settings().Events}
	saved.Feeds = settings.SpecsOf(state.Feeds())
	for _, c := range state.Caches().List {
		saved.Caches = append(saved.Caches, backup.Cache{DB: kv.DBNumber(c.DB), Size: c.Size, Volatile: c.Volatile})
	}
	return backup.Cut{ID: rand.Uint64(), Time: time.Now().UnixMilli(), Shards: cluster.Shards, Settings: saved}, err
}
