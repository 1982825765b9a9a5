package introspect

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/reply"
)

// Info is what the node tells INFO about itself.
type Info struct {
	Version  string    // of shardkv
	Node     string    // name of this node
	Cluster  string    // name of the cluster
	Keys     int64     // estimate over the whole cluster; negative = unknown
	Sections []Section // more sections, in order

	Hits, Misses int64 // keys that reads on this node found, and did not find
	Expired      int64 // keys that expired in the groups that this node led
}

// DBStats is a line of INFO keyspace. MeanTTL is in ms.
type DBStats struct{ Keys, Expiring, MeanTTL int64 }

// Section is a part of the INFO reply.
type Section struct {
	Name   string // as in "Server"; asked for in any case
	Fields []Field
}

// Field is one line of a Section.
type Field struct{ Name, Value string }

// info is INFO [section …]: the sections named, or the default ones. As in Redis,
// "all" and "everything" add commandstats and latencystats.
func (r request) info() kv.Reply {
	wanted := make(map[string]bool)
	for _, a := range r.args[1:] {
		wanted[strings.ToLower(string(a))] = true
	}
	all := len(wanted) == 0 || wanted["all"] || wanted["default"] || wanted["everything"]
	var b strings.Builder
	sections := r.sections(!r.client.AtSentinelPort && (all || wanted["keyspace"]))
	if wanted["commandstats"] || wanted["all"] || wanted["everything"] {
		sections = append(sections, r.Stats.section())
	}
	if wanted["latencystats"] || wanted["all"] || wanted["everything"] {
		sections = append(sections, r.Stats.latencySection())
	}
	if wanted["writes"] {
		sections = append(sections, r.writesSection())
	}
	if r.client.AtSentinelPort {
		sections = r.asSentinel(sections)
	}
	for _, s := range sections {
		if !all && !wanted[strings.ToLower(s.Name)] {
			continue
		}
		if s.Name == "Stats" && !r.client.AtSentinelPort { // This field costs calls, so it is added only when it is shown.
			s.Fields = append(s.Fields, r.evictedKeys())
		}
		if s.Name == "Memory" { // So does this.
			r.showCacheUse(s.Fields)
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + s.Name + "\r\n")
		for _, f := range s.Fields {
			b.WriteString(f.Name + ":" + f.Value + "\r\n")
		}
	}
	if r.client.AtSentinelPort { // A sentinel sends a plain string in RESP3 too.
		return reply.Text(b.String())
	}
	return reply.Verbatim(b.String())
}

// sections are INFO's: those of Redis that clients and dashboards read, then the
// node's own. A field is measured, holds by design (nothing
// is written without a log; every node takes writes), or is left out.
func (r request) sections(withKeyspace bool) []Section {
	n := r.Node
	in := n.config.Info()
	total := n.totals.sinceReset(n.counters(in))
	up, tracked := int64(time.Since(n.started).Seconds()), n.config.Tracking.Counts()
	enabled := "0"
	if n.config.Redirect {
		enabled = "1"
	}
	sections := []Section{
		{"Server", []Field{
			{"redis_version", RedisVersion}, {"shardkv_version", in.Version}, {"redis_mode", n.Mode()},
			{"os", runtime.GOOS + " " + runtime.GOARCH}, {"arch_bits", strconv.Itoa(strconv.IntSize)},
			{"go_version", runtime.Version()}, {"process_id", strconv.Itoa(os.Getpid())}, {"run_id", n.runID},
			{"tcp_port", n.config.Port}, {"server_time_usec", number(n.config.Now().UnixMicro())},
			{"uptime_in_seconds", number(up)}, {"uptime_in_days", number(up / 86400)},
			{"node", in.Node}, {"cluster", in.Cluster}, {"shardkv_scan_scope", n.scanScope()},
		}},
		{"Clients", []Field{
			{"connected_clients", strconv.Itoa(n.config.Clients.Len())}, {"maxclients", number(n.config.Clients.Limit.Load())}, {"blocked_clients", number(n.config.Clients.Blocked.Load())},
			{"tracking_clients", strconv.Itoa(tracked.Clients)},
		}},
		{"Memory", memory(r.maxMemory())},
		{"Persistence", []Field{{"loading", "0"}, {"async_loading", "0"}, {"aof_enabled", "1"}}},
		{"Stats", []Field{
			total("total_connections_received"), total("total_commands_processed"),
			{"instantaneous_ops_per_sec", number(n.totals.rate(n.Stats.received.Load()))}, total("total_error_replies"),
			total("expired_keys"), total("keyspace_hits"), total("keyspace_misses"),
			{"pubsub_channels", n.topics(pubsub.Channel)}, {"pubsub_patterns", n.topics(pubsub.Pattern)},
			{"pubsubshard_channels", n.topics(pubsub.ShardChannel)}, total("pubsub_dropped_messages"), total("pubsub_gap_disconnections"),
			{"tracking_total_keys", strconv.Itoa(tracked.Keys)}, {"tracking_total_items", strconv.Itoa(tracked.Items)},
			{"tracking_total_prefixes", strconv.Itoa(tracked.Prefixes)},
		}},
		{"Replication", []Field{{"role", "master"}, {"connected_slaves", "0"}}},
		{"CPU", cpu()},
		n.Stats.byCode.section(),
		{"Cluster", []Field{{"cluster_enabled", enabled}}},
	}
	sections = append(sections, in.Sections...)
	keyspace := Section{Name: "Keyspace"}
	if withKeyspace && in.Keys >= 0 {
		keyspace.Fields = n.keyspace()
	}
	return append(sections, keyspace)
}

// keyspace has a line for database 0 and for each other one with keys. It has none while a figure
// is unknown, since monitoring agents fail on a line that lacks a field.
func (n *Node) keyspace() (lines []Field) {
	if n.config.Keyspace == nil {
		return nil
	}
	dbs, err := n.config.Keyspace()
	if err != nil {
		return nil
	}
	for i, db := range dbs {
		if db.Keys > 0 {
			lines = append(lines, Field{"db" + strconv.Itoa(i), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", db.Keys, db.Expiring, db.MeanTTL)})
		}
	}
	return lines
}

func (n *Node) databases() int {
	if n.config.Redirect {
		return 1
	}
	return kv.Databases
}

func (n *Node) topics(k pubsub.Kind) string { return strconv.Itoa(n.config.Broker.Topics(k)) }

func number(n int64) string { return strconv.FormatInt(n, 10) }
