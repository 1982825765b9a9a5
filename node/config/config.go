package config

import (
	"log/slog"
	"time"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/migrate/driver"
	"shardkv/node/local/budget"
	"shardkv/node/router"
	"shardkv/store"
)

// Limits on what a file may say.
const (
	MaxName     = 63  // bytes of a node's or a cluster's name: they travel in gossip metadata
	MaxGroups   = 32  // groups of one node
	MaxReplicas = 255 // voters of one Raft group
	MaxJoin     = 256 // addresses to join by
	MaxPassword = 512 // bytes

	// MaxTimeout keeps the retries of a command well inside the ten minutes
	// for which a group remembers a lane.
	MaxTimeout = 5 * time.Minute
	// MinCompare is the least interval between comparisons of a group's replicas.
	MinCompare = time.Second

	// MinRate and MaxRate are the rates that pulls may be given, bytes per second.
	MinRate = 64 << 10
	MaxRate = 1 << 40

	// Bounds of a nonzero Client.MaxStaleness: below, asking the leader takes as long; above,
	// nobody would call it a bound.
	MinStaleness = 10 * time.Millisecond
	MaxStaleness = time.Hour

	mostClients      = 1_000_000
	maxSentinelNames = 64
	maxMachine       = 253      // bytes, as in a DNS name
	maxFile          = 64 << 10 // bytes of a configuration file
)

// Config is everything that one node is told. It is immutable.
type Config struct {
	Name      string     // unique in the cluster, 1 … MaxName bytes
	DataDir   string     // holds everything the node keeps; created if absent
	LogLevel  slog.Level // debug, info, warn or error
	Zone      string     // hosts of one zone may fail together; up to MaxName bytes, "" = none
	Machine   string     // nodes of one machine fail together; up to maxMachine bytes, "" = none
	Weight    float64    // this host's share of the replicas beside the others'; 0 = 1
	Cluster   Cluster
	Roles     Roles
	Listen    Addresses // what this node binds
	Advertise Addresses // what others dial; complete after Complete
	Gossip    Gossip
	Groups    Groups
	Client    Client
	HTTP      HTTP
	Storage   Storage
	Migration Migration
	Memory    Memory
	TLS       TLS
	Users     []User

	// Unprotected is listen.unprotected: the ports that may be open to the network, in lower case.
	Unprotected []string
	// SentinelNames is client.sentinel_names. It is no field of Client, which has to stay comparable.
	SentinelNames []string
	// TLSHosts is tls.hosts. Likewise, it is no field of TLS.
	TLSHosts []string
	// TLSPeerNames is tls.peer_names. Complete reduces each to lower case without a trailing dot.
	TLSPeerNames []string
	// KeyFamilies is cluster.key_families, and nil if the file omits it; see Families.
	KeyFamilies [][]string
	// StandaloneOmitted says that it came from a file without client.standalone.
	StandaloneOmitted bool
	// StrictClusterOmitted says that client.strict_cluster follows from the other keys; see StrictCluster.
	StrictClusterOmitted bool
	// ResetIfDrained is the flag --reset-if-drained of `shardkv serve`.
	ResetIfDrained bool

	unset       bool     // it came from a file that sets no key
	peerOmitted bool     // it came from a file without tls.peer
	warnings    []string // about misspelled variables and the files of secrets
	slips       []string // see CheckSlips
	secretPaths []string // from which passwords and gossip keys were read
	secretSums  []Secret // of what each of those held
	clearPaths  []string // the files, this one included, that have such a secret in clear text
}

// Cluster is what all nodes of a cluster agree on.
type Cluster struct {
	Name           string // 1 … MaxName bytes; other names never merge
	Shards         int    // 1 … shard.MaxShards; recorded when the cluster forms
	Placement      string // Balanced or Ring; recorded when the cluster forms
	CtrlerReplicas int    // voters of the ctrler
	GroupReplicas  int    // voters of each group
	MinGroups      int    // automatic roles make at least so many groups; 0 = 1
	MaxGroups      int    // and at most so many; 0 = no limit
	Colocate       bool   // with automatic roles, shards that often commit together move into one group

	// ReplaceAfter is how long a voter may be unreachable before another replica takes its vote; 0 = never.
	ReplaceAfter time.Duration
	// RebalanceAfter is how long the hosts must stay the same before data is copied to even them out; 0 = a minute.
	RebalanceAfter time.Duration
	// These say that the file omits the count. No Raft group shrinks to such a default.
	CtrlerReplicasOmitted, GroupReplicasOmitted bool
	// A count that is "auto" is 1 above, and rises to 3 once three hosts have room.
	CtrlerReplicasAuto, GroupReplicasAuto bool
}

// The values of Cluster.Placement.
const (
	Balanced = "balanced"
	Ring     = "ring"
)

// Addresses are host:port, by purpose.
type Addresses struct {
	Client string // Redis protocol
	Peer   string // Raft and node-to-node calls, TCP
	Gossip string // memberlist, TCP and UDP
	HTTP   string // status API, metrics, health

	Sentinel string // Redis protocol, as a sentinel; "" = no such port
}

// Gossip says how a node finds the others.
type Gossip struct {
	Join []string // host:port, at least one; Complete adds the default port to a bare host
	Key  Secret   // 16, 24 or 32 raw bytes; empty = gossip is not encrypted

	// AcceptKeys are further keys that decrypt. An empty one admits plain text.
	AcceptKeys []Secret

	// PreferSeedNetwork has a wildcard advertised by the address that reaches the seeds, even if the host has one private address.
	PreferSeedNetwork bool
}

// Groups holds the settings of the groups that this node leads.
type Groups struct {
	AutoJoin        bool          // a group that has formed joins the configuration by itself, once
	CompareInterval time.Duration // least time from one comparison of all replicas to the next, MinCompare or more
}

// Migration says how fast the groups that this node leads take shards over.
type Migration struct {
	PullRate      int64 // bytes per second of all pulls of a group together, or AutoRate, or Unlimited
	ParallelPulls int   // pulls of a group at once, 1 … MaxPulls
}

// The values of Migration.PullRate beside a rate.
const (
	AutoRate  = driver.Auto // as fast as clients do not feel it
	Unlimited = 0
)

// Client says how a node treats its clients.
type Client struct {
	Timeout  time.Duration // how long a node tries before it answers -TIMEOUT or -TRYAGAIN
	Redirect bool          // answer -MOVED instead of forwarding
	Password Secret        // empty = none

	MaxStaleness  time.Duration // how old what a READONLY connection reads may be; 0 = linearizable
	SpreadHotKeys bool          // followers answer reads of hot keys, linearizable
	FollowerReads bool          // a replica that does not lead answers reads too, linearizable
	Balance       string        // BalanceLeader, BalanceRoundRobin or BalanceLeastOutstanding

	MaxClients  int           // connections at once; 0 = 10,000, or as many as Memory.Total allows
	IdleTimeout time.Duration // after which a silent connection is closed; 0 = never
	Standalone  bool          // refuse CLUSTER, as a single Redis does

	StrictCluster  bool // a cluster client that asks every master gets each key once
	SentinelSpread bool // with several groups or a busy leader, Sentinel clients get masters by their addresses

	OnceWindow time.Duration // how long ONCE remembers a command; 0 = 10 minutes

	PipelineOrder string // OrderStrict or OrderShard
}

// The values of Client.PipelineOrder: which commands of a pipeline take effect in the order in which they were sent.
const (
	OrderStrict = "strict" // all of them
	OrderShard  = "shard"  // those of one shard
)

// StrictCluster returns client.strict_cluster for a node that runs with the given client.redirect.
// After a reload that may differ from c.Client.Redirect, which waits for a restart.
func (c Config) StrictCluster(redirect bool) bool {
	if c.StrictClusterOmitted {
		return !c.Client.Standalone && !redirect
	}
	return c.Client.StrictCluster
}

// The values of Client.Balance: where reads are forwarded to.
const (
	BalanceLeader           = "leader"
	BalanceRoundRobin       = "round-robin"
	BalanceLeastOutstanding = "least-outstanding"
)

// HTTP holds the settings of the HTTP port.
type HTTP struct {
	// AllowedHosts are the host names, besides the node's own, under which
	// browsers may reach the port. Complete reduces each to lower case without
	// port, brackets or trailing dot.
	AllowedHosts []string
}

// Storage says how a node treats its disk.
type Storage struct {
	// MinFree is the free space of the data directory's file system below which
	// the groups that have a replica here refuse commands that add data.
	MinFree Space
	// Compression says whether new tables are compressed.
	Compression bool
}

// Secret is a string that does not print itself: String, fmt, slog and JSON show
// only whether it is set. Convert it to string where the value is needed.
type Secret string

// String hides the value.
func (s Secret) String() string {
	if s == "" {
		return "(none)"
	}
	return "(set)"
}

// GoString hides the value from %#v.
func (s Secret) GoString() string { return s.String() }

// MarshalText hides the value from encoders.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue hides the value from slog.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

// Default returns what holds where a file says nothing. Name and Advertise are
// empty: Complete takes them from the host.
func Default() Config {
	return Config{
		DataDir:  "/var/lib/shardkv",
		LogLevel: slog.LevelInfo,
		Weight:   1,
		Cluster:  Cluster{Name: "prod", Shards: 256, Placement: Balanced, CtrlerReplicas: 3, GroupReplicas: 3, MinGroups: 1, Colocate: true, ReplaceAfter: 5 * time.Minute, RebalanceAfter: time.Minute},
		Roles:    Roles{Ctrler: true, Groups: []shard.GID{1}, MaxReplicas: defaultMaxReplicas},
		Listen: Addresses{
			Client: "127.0.0.1:7379", Peer: "127.0.0.1:7380", Gossip: "127.0.0.1:7381", HTTP: "127.0.0.1:7382",
		},
		SentinelNames: []string{"mymaster"},
		Gossip:        Gossip{Join: []string{"127.0.0.1:7381"}},
		Groups:        Groups{AutoJoin: true, CompareInterval: time.Hour},
		Client: Client{
			Timeout: 5 * time.Second, OnceWindow: 10 * time.Minute, Balance: BalanceLeader, PipelineOrder: OrderStrict,
			SpreadHotKeys: true, SentinelSpread: true, StrictCluster: true,
		},
		TLS:       TLS{Peer: PeerOff},
		Storage:   Storage{MinFree: Space{Percent: 5}, Compression: true},
		Migration: Migration{PullRate: AutoRate, ParallelPulls: driver.DefaultPulls},
		Memory: Memory{
			Memtable: store.DefaultMemTable, LogCache: consensus.DefaultCacheBytes, ClientOutput: 256 << 20,
			Commands: router.DefaultMaxPending, Batches: group.DefaultQueueBytes, Work: budget.DefaultWork,
		},
		StrictClusterOmitted: true,
	}
}
