package ctrler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// Config describes one replica.
type Config struct {
	Node    string            // this node's id, required
	ID      string            // its ServerID in group 0, required
	Dir     string            // log, rows and promise file; created if absent, required
	Setup   placement.Cluster // what this node's file says, ID empty; recorded if this node founds the cluster
	World   World             // required
	Streams consensus.Streams // required, owned by the replica from Open on
	// Terms asks another server of group 0 for its current term. Required.
	Terms  func(ctx context.Context, serverID string) (uint64, error)
	Log    *slog.Logger     // default: discard
	Timing consensus.Timing // zero: consensus's defaults
	// Order sends a step of a repair to the leader of a group. Without it no group
	// can be recovered or abandoned.
	Order func(ctx context.Context, gid shard.GID, epoch uint64, o migrate.Order) (migrate.Inventory, error)
	// Metrics are optional hooks.
	Metrics consensus.Metrics
	// Scrubbed is called when every table of the store was read and is whole.
	// Optional.
	Scrubbed func()
	// Version returns this node's cluster version, which a leader records in the
	// log. Default: version.Latest.
	Version func() version.Cluster
	// Goal returns what is wanted of the ctrler's membership, and NewCounts the voter
	// counts that a leader is to record. Both are optional.
	Goal      func() reconcile.Goal
	NewCounts func() map[shard.GID]int
	// Forming is called at the leader before it records a new cluster, with the
	// node ids of the voters. It may raise Version. Optional.
	Forming func(voters []string) error
	// Force recovers the ctrler from this replica; see Replica.PlanRecovery. Optional.
	Force *consensus.Force

	lostFor time.Duration // tests shorten it
}

// lostFor is how long a majority of a group's servers must be gone before a new
// epoch of it is thought of. No shard depends on it: the rules decide. It only
// keeps a restart from looking like a reinstallation.
const lostFor = 5 * time.Second

func (c Config) withDefaults() (Config, error) {
	var faults []error
	need := func(ok bool, what string) {
		if !ok {
			faults = append(faults, errors.New(what))
		}
	}
	need(c.Node != "", "node id is missing")
	need(c.ID != "", "server id is missing")
	need(c.Dir != "", "dir is missing")
	need(c.World != nil, "world is missing")
	need(c.Streams != nil, "streams are missing")
	need(c.Terms != nil, "terms is missing")
	setup := c.Setup
	setup.ID = "unset"
	if err := setup.Validate(); err != nil {
		faults = append(faults, err)
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Scrubbed == nil {
		c.Scrubbed = func() {}
	}
	if c.Version == nil {
		c.Version = func() version.Cluster { return version.Latest }
	}
	if c.Forming == nil {
		c.Forming = func([]string) error { return nil }
	}
	if c.lostFor == 0 {
		c.lostFor = lostFor
	}
	if len(faults) > 0 {
		return c, fmt.Errorf("ctrler config: %w", errors.Join(faults...))
	}
	return c, nil
}
