package config

import (
	"cmp"
	"fmt"
	"slices"

	"shardkv/internal/shard"
)

const (
	defaultMaxReplicas   = 8
	minWeight, maxWeight = 0.001, 1e6
)

// Roles says what a node takes part in; without any it is a gateway for clients.
type Roles struct {
	Ctrler bool
	Groups []shard.GID // distinct, up to MaxGroups

	Auto        bool // the cluster assigns this node's replicas; Ctrler and Groups are unset
	MaxReplicas int  // groups that an automatic node is assigned at most; 0 = 8
}

func (j *judge) roles(r Roles) {
	for i, gid := range r.Groups[:min(len(r.Groups), MaxGroups+1)] {
		j.check("roles.groups", gid != 0, "0 is not a group id: want 1 to 4294967295")
		j.check("roles.groups", !slices.Contains(r.Groups[:i], gid), "group %d is listed twice", gid)
	}
	j.check("roles.groups", len(r.Groups) <= MaxGroups, "%d groups: a node takes %d or fewer", len(r.Groups), MaxGroups)
	j.within("roles.max_replicas", cmp.Or(r.MaxReplicas, defaultMaxReplicas), MaxGroups)
	j.check("roles.ctrler", !r.Auto || !r.Ctrler, notWithAuto)
	j.check("roles.groups", !r.Auto || len(r.Groups) == 0, notWithAuto)
}

const notWithAuto = "cannot be set together with roles.auto = true, which has the cluster choose the roles: remove one of the two"

// dropDefaultRoles takes the default roles from an automatic node. Those that the file states are faults.
func dropDefaultRoles(r *Roles, stated map[string]any) (faults []Fault) {
	if !r.Auto {
		return nil
	}
	r.Ctrler, r.Groups = false, nil
	for _, key := range []string{"ctrler", "groups"} {
		if stated[key] != nil {
			faults = append(faults, Fault{Key: "roles." + key, Text: notWithAuto})
		}
	}
	return faults
}

func groups(c *Config, v any) string {
	list, ok := v.([]any)
	if !ok {
		return want("a list of group ids, as in [1, 2]", v)
	}
	gids := make([]shard.GID, 0, min(len(list), MaxGroups+1))
	for _, item := range list {
		n, ok := item.(int64)
		if !ok {
			return "among the group ids, " + want("a whole number", item)
		}
		if n < 1 || n > 1<<32-1 {
			return fmt.Sprintf("%d is not a group id: want 1 to 4294967295", n)
		}
		gids = append(gids, shard.GID(n))
	}
	c.Roles.Groups = gids
	return ""
}

// maxReplicas refuses 0, which in a Config stands for the default.
func maxReplicas(c *Config, v any) string {
	if v == int64(0) {
		return "0 is too few: want 1 or more; a node without replicas has ctrler = false and groups = [] instead of auto"
	}
	return count(func(c *Config) *int { return &c.Roles.MaxReplicas })(c, v)
}

func (j *judge) maxGroups(c Cluster) {
	const key = "cluster.max_groups"
	j.check(key, c.MaxGroups >= 0 && c.MaxGroups <= shard.MaxShards, "%d is out of range: want 1 to %d, or 0 for no limit", c.MaxGroups, shard.MaxShards)
	j.check(key, c.MaxGroups <= 0 || c.MaxGroups >= c.MinGroups, "%d is below cluster.min_groups, which is %d: change one of the two", c.MaxGroups, c.MinGroups)
}

func weight(c *Config, v any) string {
	if n, ok := v.(int64); ok {
		v = float64(n)
	}
	w, ok := v.(float64)
	switch {
	case !ok:
		return want("a number, as in 2 or 0.5", v)
	case w == 0:
		return "0 is no weight: want more; `shardkv node drain NAME` empties a host"
	}
	c.Weight = w
	return ""
}
