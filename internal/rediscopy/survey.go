package rediscopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

const (
	loadingTimeout = 10 * time.Second
	pollInterval   = 200 * time.Millisecond
)

// survey is the state of a Redis's primaries, by address. SCAN returns every key
// only of one data set in one process, so a scan counts only if the surveys before
// and after it agree.
type survey map[string]primary

// primary is one node's part of a survey.
type primary struct {
	client client // not embedded, since each embedding compiles its 700 methods again
	info   fields // INFO, with commandstats
	slots  string // the node's own view of them; empty outside a cluster

	slotsHidden bool // the user may not run CLUSTER NODES
}

// survey returns an error if the nodes do not hold all of their data. It waits a
// while for one that is loading.
func (c client) survey(ctx context.Context) (survey, error) {
	for start := time.Now(); ; {
		s, err := c.surveyOnce(ctx)
		if !errors.Is(err, errLoading) && !hasCode(err, "LOADING") || time.Since(start) > loadingTimeout || !wake.Sleep(ctx, pollInterval) {
			return s, err
		}
	}
}

func (c client) surveyOnce(ctx context.Context) (survey, error) {
	nodes, err := c.primaries(ctx)
	if err != nil {
		return nil, err
	}
	s, slots := survey{}, 0
	for addr, node := range nodes {
		p, err := readPrimary(ctx, node)
		if err == nil {
			err = p.incomplete(addr)
		}
		if err != nil {
			return nil, err
		}
		s[addr], slots = p, slots+countSlots(p.slots)
	}
	if c.server.isCluster() && !s.slotsHidden() && slots != shard.Slots {
		return nil, unstable(fmt.Sprintf("the primaries of the %s claim %d slots, not %d: check it with `redis-cli --cluster check`", c.server.role, slots, shard.Slots))
	}
	return s, nil
}

func readPrimary(ctx context.Context, node client) (primary, error) {
	commands := []command{{"info"}, {"info", "commandstats"}}
	if node.server.isCluster() {
		commands = append(commands, command{"cluster", "nodes"})
	}
	replies := node.pipeline(ctx, commands)
	info, err := replies[0].Text()
	stats, statsErr := replies[1].Text()
	if declined(statsErr) { // not every server that speaks the protocol has them
		statsErr = nil
	}
	p := primary{client: node, info: splitFields(info+"\r\n"+stats, "\r\n", ":")}
	if err = cmp.Or(err, statsErr); err != nil || len(replies) == 2 {
		return p, err
	}
	table, err := replies[2].Text()
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) > 8 && strings.Contains(f[2], "myself") {
			p.slots = strings.Join(f[8:], " ")
		}
	}
	if declined(err) {
		p.slotsHidden, err = true, nil
	}
	return p, err
}

func (s survey) slotsHidden() bool {
	for _, p := range s { // A generic function would compile all methods of the client again.
		if p.slotsHidden {
			return true
		}
	}
	return false
}

func countSlots(ranges string) (n int) {
	for r := range strings.FieldsSeq(ranges) {
		from, to, _ := strings.Cut(r, "-")
		first, _ := strconv.Atoi(from)
		last, _ := strconv.Atoi(cmp.Or(to, from))
		n += last - first + 1
	}
	return n
}

// incomplete says why the node may not have, or not show, all of its keys.
func (p primary) incomplete(addr string) error {
	name := fmt.Sprintf("the %s %s", p.client.server.role, printable(addr))
	switch {
	case p.info["loading"] == "1" || p.info["async_loading"] == "1":
		return fmt.Errorf("%s %w", name, errLoading)
	case p.isReplica() && p.client.server.isCluster():
		return unstable(name + " is no longer a primary: wait until the failover has ended")
	case p.isReplica() && p.info["master_link_status"] != "up":
		return unstable(name + " is a replica that is not in sync with its primary: wait for it, name the primary, or accept what it has with REPLICAOF NO ONE")
	case strings.Contains(p.slots, "["):
		return unstable(name + " is migrating a slot: let the resharding end, or close it with `redis-cli --cluster fix`")
	}
	return nil
}

func (p primary) isReplica() bool { return p.info["role"] == "slave" || p.info["role"] == "replica" }

// ran reports whether the node has run one of the commands, or of their
// subcommands, since the earlier survey.
func (p primary) ran(before primary, commands ...string) bool {
	return slices.ContainsFunc(p.commandsSince(before), func(name string) bool {
		parent, _, _ := strings.Cut(name, "|")
		return slices.Contains(commands, name) || slices.Contains(commands, parent)
	})
}

func (p primary) commandsSince(before primary) (names []string) {
	for field := range p.info {
		if name, ok := strings.CutPrefix(field, "cmdstat_"); ok && p.calls(name) != before.calls(name) {
			names = append(names, name)
		}
	}
	return names
}

// calls counts the runs of a command that did not fail.
func (p primary) calls(name string) int64 {
	stats := splitFields(p.info["cmdstat_"+name], ",", "=")
	return stats.int("calls") - stats.int("failed_calls")
}

// keyspace returns the node's counts for each database that has keys.
func (p primary) keyspace() map[int]fields {
	databases := map[int]fields{}
	for name, line := range p.info {
		if number, ok := strings.CutPrefix(name, "db"); ok {
			if db, err := strconv.Atoi(number); err == nil {
				databases[db] = splitFields(line, ",", "=")
			}
		}
	}
	return databases
}

// disturbance says what has happened since an earlier survey that makes a scan
// of db miss keys.
func (s survey) disturbance(before survey, db int) error {
	for addr, old := range before {
		what := "has failed over or given up its slots"
		if p, ok := s[addr]; ok {
			what = p.disturbance(old, db)
		}
		if what != "" {
			return unstable(fmt.Sprintf("the %s %s %s meanwhile", old.client.server.role, printable(addr), what))
		}
	}
	return nil
}

func (p primary) disturbance(old primary, db int) string {
	switch {
	case p.info["run_id"] != old.info["run_id"], p.info.int("uptime_in_seconds") < old.info.int("uptime_in_seconds") && p.info["run_id"] == "":
		return "has restarted"
	case p.isReplica() != old.isReplica(), p.ran(old, "replicaof", "slaveof", "failover", "cluster|replicate", "cluster|failover"):
		return "has changed its role"
	// A primary changes this id whenever it gets its first replica.
	case p.isReplica() && old.info["master_replid"] != p.info["master_replid"] && old.info["master_replid"] != p.info["master_replid2"]:
		return "has been given other data by its primary"
	case p.slots != old.slots, p.client.server.isCluster() && p.ran(old, "migrate", "cluster|migrateslots", "cluster|migration"):
		return "has been resharded"
	case p.ran(old, "swapdb"):
		return "has swapped databases"
	// The statistics do not say which database was flushed.
	case p.ran(old, "flushall"), p.ran(old, "flushdb") && (db == allDatabases || p.keyspace()[db].int("keys") < old.keyspace()[db].int("keys")):
		return "has been flushed"
	}
	return ""
}

// written reports whether a node has taken a write since an earlier survey.
func (s survey) written(ctx context.Context, before survey) bool {
	for addr, p := range s {
		old := before[addr]
		same := func(field string) bool { return p.info[field] == old.info[field] }
		if p.info["rdb_changes_since_last_save"] != "" && same("rdb_last_save_time") && same("rdb_saves") {
			if !same("rdb_changes_since_last_save") {
				return true
			}
			continue
		}
		// A save resets that counter. The calls also count writes that changed nothing.
		if writes, err := p.client.writeCommands(ctx, p.commandsSince(old)); err != nil || len(writes) > 0 {
			return true
		}
	}
	return false
}

// writeCommands returns those of the named commands that write.
func (c client) writeCommands(ctx context.Context, names []string) (writes []string, err error) {
	for _, name := range names {
		reply, err := c.do(ctx, "command", "info", name).Slice()
		if err != nil {
			return nil, err
		}
		for _, entry := range reply {
			if row, _ := entry.([]any); len(row) > 2 {
				if flags, _ := row[2].([]any); slices.Contains(flags, any("write")) {
					writes = append(writes, name)
				}
			}
		}
	}
	return writes, nil
}

// evicted counts the keys that the nodes have evicted since an earlier survey.
func (s survey) evicted(before survey) (keys int64) {
	for addr, p := range s {
		keys += p.info.int("evicted_keys") - before[addr].info.int("evicted_keys")
	}
	return keys
}

// databases lists those that have keys, or only db.
func (s survey) databases(db int) []int {
	found := map[int]bool{max(db, 0): true}
	for _, p := range s {
		if db != allDatabases {
			break
		}
		for n := range p.keyspace() {
			found[n] = true
		}
		for n := range p.client.server.databases {
			found[n] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// sum adds up counts of INFO keyspace, for db or for all databases.
func (s survey) sum(db int, counts ...string) (n int64) {
	for _, p := range s {
		for number, line := range p.keyspace() {
			for _, count := range counts {
				if db == allDatabases || db == number {
					n += line.int(count)
				}
			}
		}
	}
	return n
}

func (s survey) warnSlotsHidden() []string {
	if s.slotsHidden() {
		return []string{warnSlots}
	}
	return nil
}
