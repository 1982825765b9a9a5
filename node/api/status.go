package api

import (
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/standby"
)

// Status is the whole cluster at a glance. Fields may be added; none is
// renamed or removed, since scripts rely on them.
type Status struct {
	Cluster    ClusterInfo `json:"cluster"`
	Config     ConfigInfo  `json:"config"`
	Ctrler     Ctrler      `json:"ctrler"`
	Groups     []Group     `json:"groups"`     // every group known, ascending by gid
	Members    []Member    `json:"members"`    // ascending by name
	Migrations []Migration `json:"migrations"` // ascending by shard
	Problems   []string    `json:"problems"`   // one line each, worst first
	Warnings   []string    `json:"warnings"`   // likewise, of what is allowed and hardly meant; status --check ignores them

	Plan            []adminapi.Step `json:"plan"` // the planner's steps, those under way first; empty at rest
	RebalancePaused bool            `json:"rebalance_paused,omitempty"`
	Retired         []uint32        `json:"retired_groups,omitempty"` // automatic groups that have ended for good

	Caches []adminapi.Cache `json:"caches,omitempty"`
	Feeds  []adminapi.Feed  `json:"feeds,omitempty"`

	SentinelMasters []string `json:"sentinel_masters,omitempty"` // the nodes that Sentinel clients are sent to; none until one has asked

	LastBackup string `json:"last_backup"` // of the newest whole backup or restore point, in RFC 3339; "" if none is known

	Standby *standby.Status `json:"standby,omitempty"` // nil unless the cluster is closed to clients

	PlanBytesLeft   int64 `json:"plan_bytes_left"`             // an estimate of all that Plan and Migrations will still copy
	PlanSecondsLeft int64 `json:"plan_seconds_left,omitempty"` // at the last minute's rate; 0 = unknown
}

// ClusterInfo is what the nodes agree on.
type ClusterInfo struct {
	ID             string `json:"id"` // "" = not formed
	Name           string `json:"name"`
	Shards         int    `json:"shards"`
	Placement      string `json:"placement"`
	CtrlerReplicas int    `json:"ctrler_replicas"` // voters wanted
	GroupReplicas  int    `json:"group_replicas"`
	AutoVoters     bool   `json:"auto_voters,omitempty"` // the hosts' files say "auto"
	Version        int    `json:"version"`               // the cluster version
}

// ConfigInfo names the newest config that the node could learn of.
type ConfigInfo struct {
	Num uint64 `json:"num"`
}

// Ctrler is the state of the ctrler's Raft group.
type Ctrler struct {
	Leader  string   `json:"leader"` // "" = none, or it does not answer
	Servers []Server `json:"servers"`
	Planned bool     `json:"planned,omitempty"` // the planner chooses its hosts
}

// Server is one replica of a Raft group.
type Server struct {
	Node          string  `json:"node"`
	Voter         bool    `json:"voter"`
	Alive         bool    `json:"alive"` // it answered within the budget
	Leader        bool    `json:"leader"`
	Applied       uint64  `json:"applied"`
	ClockOffset   float64 `json:"clock_offset_seconds"`             // its wall clock less the median of its group, or of all nodes if that is farther; 0 = unknown
	StandsStill   float64 `json:"stands_still_seconds,omitempty"`   // for so long its log has taken nothing of what it lacks, or it has applied nothing of what it has
	Unled         float64 `json:"without_leader_seconds,omitempty"` // for so long it has heard of no leader, though the group has one
	FailedBecause string  `json:"failed_because,omitempty"`
	Wiped         bool    `json:"wiped,omitempty"` // its node came back with an empty data directory
}

// Group is the state of one group, as its leader tells it.
type Group struct {
	GID       uint32   `json:"gid"`
	InConfig  bool     `json:"in_config"`
	Leader    string   `json:"leader"`
	ConfigNum uint64   `json:"config_num"` // the newest config that it has applied
	Shards    int      `json:"shards"`     // owned in the newest config
	Keys      int64    `json:"keys"`
	Bytes     int64    `json:"bytes"`
	States    States   `json:"states"`
	Servers   []Server `json:"servers"`
	Epoch     uint64   `json:"epoch"`
	Formed    bool     `json:"formed"` // false: not enough of its nodes have met

	SizeUnknown bool `json:"size_unknown,omitempty"`    // Keys and Bytes are 0 or a guess
	Unserved    int  `json:"unserved_shards,omitempty"` // shards, its own or not, that nobody serves until it has a leader

	VotersWanted int `json:"voters_wanted,omitempty"` // 0: ClusterInfo.GroupReplicas

	Planned  bool `json:"planned,omitempty"`  // the planner chooses its hosts
	Retiring bool `json:"retiring,omitempty"` // it gives up its shards and then ends
}

// States counts a group's shards by state.
type States struct {
	Serving   int `json:"serving"`
	Pulling   int `json:"pulling"`
	BePulling int `json:"bepulling"`
	GCing     int `json:"gcing"`
}

// Member is one node that gossip knows, or that is a server of a Raft group.
type Member struct {
	Node    string   `json:"node"`
	ID      string   `json:"id"`
	Alive   bool     `json:"alive"`
	Client  string   `json:"client"`
	Peer    string   `json:"peer"`
	Gossip  string   `json:"gossip"`
	HTTP    string   `json:"http"`
	Ctrler  bool     `json:"ctrler"`
	Groups  []uint32 `json:"groups"`
	Version string   `json:"version"`
	Deaf    bool     `json:"deaf,omitempty"` // gossip hears it, but it has not answered this node for seconds

	HasPassword *bool `json:"has_password,omitempty"` // nil: it does not answer, or is too old to tell

	Zone     string  `json:"zone"` // "" = none
	Machine  string  `json:"machine,omitempty"`
	Weight   float64 `json:"weight"`
	Auto     bool    `json:"auto,omitempty"` // roles.auto: Ctrler and Groups are what it holds at present
	Draining bool    `json:"draining,omitempty"`

	DiskUsed int64 `json:"disk_used_bytes"` // of the file system of its data directory
	DiskFree int64 `json:"disk_free_bytes"` // both are 0 if it does not answer, or is too old to tell

	ReplaceIn int64 `json:"replace_in_seconds,omitempty"` // until other hosts get its replicas; 0 = not pending

	PermitSeconds int64 `json:"permit_seconds,omitempty"` // until its permit to stop expires; 0 = it holds none
}

// Migration is one shard on the move.
type Migration struct {
	Shard      int        `json:"shard"`
	From       uint32     `json:"from"`
	To         uint32     `json:"to"`
	ConfigNum  uint64     `json:"config_num"`
	State      string     `json:"state"` // of the shard on its new owner: pulling or gcing
	Bytes      int64      `json:"bytes"`
	BytesTotal int64      `json:"bytes_total"` // an estimate
	Started    time.Time  `json:"started"`
	Progress   *time.Time `json:"progress,omitempty"` // when it last got on; nil = not since it started
	WaitsFor   string     `json:"waits_for"`          // the chain of who waits for whom, in words; "" = nothing

	SizeUnknown     bool `json:"size_unknown,omitempty"`     // BytesTotal is 0 or a guess
	ProgressUnknown bool `json:"progress_unknown,omitempty"` // Bytes is 0 or a guess
	AgeUnknown      bool `json:"age_unknown,omitempty"`      // Started is the time of this answer

	Phase          string `json:"phase,omitempty"`            // waiting, copy, catch-up, frozen or cleanup
	BytesPerSecond int64  `json:"bytes_per_second,omitempty"` // over the last few seconds
	SecondsLeft    int64  `json:"seconds_left,omitempty"`     // at that rate, rounded up; 0 = unknown
}
