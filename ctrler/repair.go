package ctrler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/base/wake"
	"shardkv/migrate"
)

// inspectEvery is how often the leader asks the groups what they hold.
const inspectEvery = time.Second

// repairs brings the groups and the configs into agreement after a group was
// recovered or abandoned. See migrate/DESIGN.md.
func (r *Replica) repairs(ctx context.Context) {
	defer r.blocked.Store(nil)
	defer r.reported.Clear()
	log := duties{r: r}
	for ctx.Err() == nil {
		changed := r.changed.Next()
		err := r.repair(ctx)
		log.report("repair", err)
		blocked, _ := errors.AsType[*placement.Refusal](err)
		r.blocked.Store(blocked)
		wake.Await(ctx, changed, wake.Together(inspectEvery))
	}
}

// Problems says, on the leader, why a repair cannot be done.
func (r *Replica) Problems() []string {
	if why := r.blocked.Load(); why != nil {
		return []string{why.Text}
	}
	return nil
}

func (r *Replica) repair(ctx context.Context) error {
	r.pausing.Lock()
	defer r.pausing.Unlock()
	groups := r.inspect(ctx)
	for _, inv := range groups {
		r.reported.Store(inv.GID, inv.Config)
	}
	if r.State().NeedsProgress(groups) {
		// The commit also proves that the state has every config that lost replicas applied.
		if _, err := r.propose(ctx, placement.Progress{Groups: groups}); err != nil {
			return err
		}
	}
	if err := r.abortCancel(ctx, groups); err != nil {
		return err
	}
	groups, err := r.sendDue(ctx, groups)
	s := r.State()
	if err != nil {
		return err
	}
	if !s.NeedsRepair(groups) {
		return r.checkConfigs(ctx, groups)
	}
	if missing := s.Missing(groups); len(missing) > 0 {
		return &placement.Refusal{Text: waitsFor(missing[0])} // the others go on with their moves meanwhile
	}
	groups = r.sendAll(ctx, groups, migrate.Order{Kind: migrate.Pause, Num: s.Newest().Num})
	if _, err := r.propose(ctx, placement.Repair{Groups: groups}); err != nil {
		return err
	}
	done := r.State().LastRepair()
	r.log.Warn("shards repaired", "config", done.Num, "empty", ranges(done.Empty), "may_lack_writes", ranges(done.Stale))
	_, err = r.sendDue(ctx, groups)
	return err
}

// rollbackCause explains why the ctrler lacks a config of a group.
const rollbackCause = "as after its hosts returned from disk snapshots"

// checkConfigs refuses a group that has applied a config which the ctrler has forgotten. If the ctrler
// has used that number again, the next config ends the dispute: a group finds its donors in its own last one.
func (r *Replica) checkConfigs(ctx context.Context, groups []migrate.Inventory) error {
	own := r.State().Newest()
	for _, inv := range groups {
		misplaced := func(c migrate.Copy) bool { return !c.Frozen && c.Owned == own.Num && own.Owners[c.Shard] != inv.GID }
		if inv.Config == own.Num && slices.ContainsFunc(inv.Copies, misplaced) {
			return &placement.Refusal{Text: fmt.Sprintf("group %d has another config %d than the ctrler, %s: "+
				"keep all groups running, and make any change with `shardkv group move` or `group join`", inv.GID, inv.Config, rollbackCause)}
		}
	}
	return r.checkAhead(ctx)
}

// checkAhead refuses while the last config that any group has reported is newer than the ctrler's.
func (r *Replica) checkAhead(ctx context.Context) error {
	for _, gid := range slices.Sorted(maps.Keys(r.Registry())) {
		num, ok := r.reported.Load(gid)
		if !ok || num.(uint64) <= r.NewestKnown() {
			continue
		}
		if newest, err := r.Newest(ctx); err != nil {
			return err
		} else if num.(uint64) > newest.Num {
			return &placement.Refusal{Text: fmt.Sprintf("group %d has config %d, and the ctrler only %d, %s: "+
				"stop all its hosts but one, and run `shardkv ctrler recover --from` that one", gid, num, newest.Num, rollbackCause)}
		}
	}
	return nil
}

// inspect returns the inventories of the groups whose leaders answer.
func (r *Replica) inspect(ctx context.Context) (groups []migrate.Inventory) {
	s := r.State()
	if r.cfg.Order == nil {
		return nil
	}
	for _, gid := range slices.Sorted(maps.Keys(s.Groups())) {
		if g := s.Groups()[gid]; g.Abandoned == 0 {
			groups = append(groups, migrate.Inventory{GID: gid, Epoch: g.Epoch})
		}
	}
	return r.sendAll(ctx, groups, migrate.Order{Kind: migrate.Inspect})
}

// sendAll sends an order to groups and returns the answers that came.
func (r *Replica) sendAll(ctx context.Context, groups []migrate.Inventory, o migrate.Order) []migrate.Inventory {
	answers := make([]migrate.Inventory, len(groups))
	each(ctx, len(groups), func(ctx context.Context, i int) {
		if o.Kind == migrate.Pause && groups[i].PausedAt >= o.Num {
			answers[i] = groups[i] // an earlier round gave up on a slow commit
		} else if inv, err := r.cfg.Order(ctx, groups[i].GID, groups[i].Epoch, o); err == nil {
			answers[i] = inv
		}
	})
	return slices.DeleteFunc(answers, func(inv migrate.Inventory) bool { return inv.GID == 0 })
}

// sendDue sends each group the order that it waits for, and updates its inventory.
func (r *Replica) sendDue(ctx context.Context, groups []migrate.Inventory) ([]migrate.Inventory, error) {
	errs := make([]error, len(groups))
	each(ctx, len(groups), func(ctx context.Context, i int) {
		var o migrate.Order
		if o, errs[i] = r.orderFor(groups[i]); errs[i] == nil && o.Kind != migrate.Inspect {
			groups[i], errs[i] = r.cfg.Order(ctx, groups[i].GID, groups[i].Epoch, o)
		}
	})
	return groups, cmp.Or(errs...)
}

func (r *Replica) orderFor(inv migrate.Inventory) (migrate.Order, error) {
	s := r.State()
	v := r.store.View() // taken after the state: never behind it
	defer v.Close()
	o, err := s.OrderFor(v, inv)
	return o, cmp.Or(r.check(v.Err()), err)
}
