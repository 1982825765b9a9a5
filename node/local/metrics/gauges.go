package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"shardkv/ctrler"
	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/access/security"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
	"shardkv/node/peers/topology"
)

// Gauges is a collector that reads the node's state when it is scraped.
type Gauges struct {
	Self   string                       // node id
	Roles  func() config.Roles          // what the node holds at present
	Group  func(shard.GID) *group.Group // nil while the replica is down
	Ctrler func() *ctrler.Replica       // likewise
	Table  func() *topology.Table
	Disk   *datadir.Disk
	TLS    func() *security.Credentials // optional

	ReloadFailed func() bool
}

func gauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName(namespace, "", name), help, labels, nil)
}

var (
	upDesc      = gauge("group_replica_up", "1 if this node's replica of the Raft group is open.", "group")
	certDesc    = gauge("tls_certificate_expiry_timestamp_seconds", "When the first certificate of this node's chain expires.")
	noticeDesc  = gauge("tls_certificate_notice_timestamp_seconds", "From when status reports that a certificate of this node's chain is near its end.")
	reloadDesc  = gauge("config_last_reload_successful", "0 if the last reload was refused, else 1.")
	memberDesc  = gauge("group_in_config", "1 for the ctrler and each group in the newest config, whether or not it has a replica here.", "group")
	silentDesc  = gauge("raft_voters_unreachable", "Voters of the Raft group whose nodes do not answer this one.", "group")
	leaderDesc  = gauge("raft_leader", "1 if this node leads the Raft group (0 is the ctrler) and serves.", "group")
	termDesc    = gauge("raft_term", "Raft term.", "group")
	appliedDesc = gauge("raft_applied_index", "Newest log index applied.", "group")
	commitDesc  = gauge("raft_commit_index", "Newest log index known to be committed.", "group")
	logDesc     = gauge("raft_log_bytes", "Size of the log, estimated.", "group")
	storeDesc   = gauge("store_size_bytes", "Size of the replica's store on disk.", "group")
	configDesc  = gauge("group_config_number", "Newest config that the replica has applied.", "group")
	shardsDesc  = gauge("group_shards", "Shards of the replica by state.", "group", "state")
	skewDesc    = gauge("clock_skew_seconds", "Leader's wall clock less the lower median of its voters'.", "group")
	offsetDesc  = gauge("clock_offset_seconds", "Another node's wall clock less this one's.", "node")
	shortDesc   = gauge("group_refuses_writes", "1 if this node, as leader, answers -OOM to commands that add data.", "group")
	freeDesc    = gauge("disk_free_bytes", "Free space of the data directory's file system.")
	leastDesc   = gauge("disk_threshold_bytes", "Free space below which commands that add data are refused.")
	knownDesc   = gauge("config_number", "Newest config that this node knows.")
)

func flag(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

// Describe sends nothing: the set depends on the roles.
func (Gauges) Describe(chan<- *prometheus.Desc) {}

// Collect reads every replica of the node.
func (g Gauges) Collect(out chan<- prometheus.Metric) {
	set := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	table := g.Table()
	raft := func(gid shard.GID, st consensus.Status) {
		silent := 0
		for _, s := range st.Servers {
			if s.Voter && !table.Nodes[shard.NodeOf(s.ID)].Answers {
				silent++
			}
		}
		set(silentDesc, float64(silent), label(gid))
		set(leaderDesc, flag(st.Ready), label(gid))
		set(termDesc, float64(st.Term), label(gid))
		set(appliedDesc, float64(st.Applied), label(gid))
		set(commitDesc, float64(st.Commit), label(gid))
		set(logDesc, float64(st.LogBytes), label(gid))
	}
	c, roles := g.Ctrler(), g.Roles()
	if c != nil && roles.Ctrler {
		raft(0, c.Status())
	}
	if roles.Ctrler {
		set(upDesc, flag(c != nil), label(0))
	}
	set(memberDesc, 1, label(0))
	for gid := range table.Config.Groups {
		set(memberDesc, 1, label(gid))
	}
	for _, gid := range roles.Groups {
		grp := g.Group(gid)
		set(upDesc, flag(grp != nil), label(gid))
		if grp == nil {
			continue
		}
		raft(gid, grp.Raft())
		_, view, _ := grp.Published()
		set(configDesc, float64(view.Num()), label(gid))
		set(storeDesc, float64(grp.Size()), label(gid))
		set(skewDesc, float64(grp.Skew())/1000, label(gid))
		set(shortDesc, flag(grp.Raft().Ready && grp.Shortage() != ""), label(gid))
		for status, count := range grp.States() {
			if migrate.Status(status) != migrate.Absent {
				set(shardsDesc, float64(count), label(gid), migrate.Status(status).String())
			}
		}
	}
	if g.TLS != nil {
		if end := g.TLS().NotAfter(); !end.IsZero() {
			set(certDesc, float64(end.Unix()))
			set(noticeDesc, float64(g.TLS().NoticeAt().Unix()))
		}
	}
	set(reloadDesc, flag(!g.ReloadFailed()))
	set(freeDesc, float64(g.Disk.State().Free))
	set(leastDesc, float64(g.Disk.Threshold()))
	set(knownDesc, float64(table.Config.Num))
	for id, n := range table.Nodes {
		if id != g.Self && n.Answers {
			set(offsetDesc, float64(n.Offset)/1000, n.Name)
		}
	}
}
