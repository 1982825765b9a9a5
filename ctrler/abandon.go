package ctrler

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Abandon gives up a group that has no leader, and returns lines that say what is
// lost. It may be repeated. Leader only; errors as for Join.
func (r *Replica) Abandon(ctx context.Context, gid shard.GID, dryRun bool) ([]string, error) {
	if err := r.barrier(ctx); err != nil {
		return nil, err
	}
	groups := r.inspect(ctx)
	if slices.ContainsFunc(groups, func(inv migrate.Inventory) bool { return inv.GID == gid }) {
		return nil, &placement.Refusal{Text: fmt.Sprintf("group %d has a leader: `shardkv group leave %[1]d` moves its shards without loss", gid)}
	}
	plan, missing, err := r.State().PlanAbandon(gid, groups)
	if err == nil && !dryRun {
		_, err = r.propose(ctx, placement.Abandon{GID: gid})
	}
	return describe(plan, missing), err
}

// Repairs says whether a repair is pending, and returns lines that say which groups
// it waits for, or else what the last one lost. Leader only.
func (r *Replica) Repairs(ctx context.Context) (lines []string, pending bool, err error) {
	if err := r.barrier(ctx); err != nil {
		return nil, false, err
	}
	groups, s := r.inspect(ctx), r.State()
	if s.NeedsRepair(groups) {
		return describe(placement.Repaired{}, s.Missing(groups)), true, nil
	}
	if slices.ContainsFunc(groups, migrate.Inventory.Paused) {
		return nil, true, nil
	}
	for _, line := range describe(s.LastRepair(), nil) {
		lines = append(lines, fmt.Sprintf(repairPrefix+"%s", s.LastRepair().Num, line))
	}
	return lines, false, nil
}

const repairPrefix = "repair at config %d: "

// RepairsAfter removes from the lines of Repairs those about a repair up to config num.
func RepairsAfter(lines []string, num uint64) []string {
	return slices.DeleteFunc(lines, func(line string) bool {
		var at uint64
		n, _ := fmt.Sscanf(line, repairPrefix, &at)
		return n == 1 && at <= num
	})
}

func describe(p placement.Repaired, missing []shard.GID) (lines []string) {
	if len(p.Empty) > 0 && len(missing) > 0 {
		lines = append(lines, "shards that start empty, unless a group without a leader has them (it cannot be asked, so its own are listed too): "+ranges(p.Empty))
	} else if len(p.Empty) > 0 {
		lines = append(lines, "shards that lose all their keys and start empty: "+ranges(p.Empty))
	}
	if len(p.Stale) > 0 {
		lines = append(lines, "shards that continue from a copy that may lack the last writes: "+ranges(p.Stale))
	}
	for _, gid := range missing {
		lines = append(lines, waitsFor(gid))
	}
	return lines
}

func waitsFor(gid shard.GID) string {
	return fmt.Sprintf("the repair waits for group %d, which may hold shards and has no leader: "+
		"start its nodes, or run `shardkv group recover %[1]d --from NODE` or `shardkv group abandon %[1]d`", gid)
}

// ranges formats ascending shards as "0-3, 7".
func ranges(ids []shard.ID) string {
	var parts []string
	for len(ids) > 0 {
		n := 1
		for n < len(ids) && ids[n] == ids[n-1]+1 {
			n++
		}
		part := strconv.Itoa(int(ids[0]))
		if n > 1 {
			part += "-" + strconv.Itoa(int(ids[n-1]))
		}
		parts, ids = append(parts, part), ids[n:]
	}
	return strings.Join(parts, ", ")
}
