package ctrler

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// If this fails, the number of a forgotten config is used again while the group that has it is
// silent. Or the refusal outlasts that group's recovery from an older copy, and blocks the repair.
func TestRefusalGoesByLastReport(t *testing.T) {
	t.Parallel()
	var answer atomic.Pointer[migrate.Inventory] // of group 1; nil if it is silent
	w := newWorld(t, 3)
	w.order = func(_ context.Context, gid shard.GID, epoch uint64, o migrate.Order) (migrate.Inventory, error) {
		inv := &migrate.Inventory{GID: gid, Epoch: epoch}
		if gid == 1 {
			inv = answer.Load()
		}
		if inv == nil {
			return migrate.Inventory{}, errors.New("silent")
		}
		reply := *inv
		if o.Kind == migrate.Pause {
			reply.PausedAt = o.Num
		}
		return reply, nil
	}
	w.election *= 4 // The leader must stay.
	w.start()
	w.form(true, 1, 2)
	w.await("the first config", func() bool { return w.leader().r.NewestKnown() == 1 })
	r := w.leader().r
	inv := migrate.Inventory{GID: 1, Epoch: r.Registry()[1].Epoch, Config: 5}
	answer.Store(new(inv))
	w.await("a refusal", func() bool { return r.Problems() != nil })

	answer.Store(nil)
	if err := r.repair(t.Context()); err == nil {
		t.Error("a round without the group finds no fault")
	}
	if _, err := r.Leave(t.Context(), placement.RequestID{1}, 1, []shard.GID{2}); err == nil || !strings.Contains(err.Error(), "ctrler recover") {
		t.Fatalf("while the group is silent: %v", err)
	}

	inv.Config, inv.PausedAt = 1, 1
	answer.Store(new(inv))
	w.await("a repair", func() bool { return r.State().LastRepair().Num > 0 })
}
