package backup

import (
	"bytes"
	"encoding/json"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// The routes of a node. All take POST.
const (
	PathCut       = "/v1/backup/cut"        // CutRequest -> Cut
	PathRenew     = "/v1/backup/renew"      // Cut: keeps its pins
	PathRelease   = "/v1/backup/release"    // Cut: closes its pins
	PathPage      = "/v1/backup/page"       // PageRequest -> Page
	PathMarker    = "/v1/restore/marker"    // MarkerRequest -> Marker
	PathLoad      = "/v1/restore/load"      // records: stores them
	PathFunctions = "/v1/restore/functions" // FunctionsRequest -> FunctionsAnswer
	PathSettings  = "/v1/restore/settings"  // SettingsRequest -> SettingsAnswer
)

// Sizes in bytes. A page ends with the record that reaches PageBytes.
const (
	PageBytes = 4 << 20
	MaxPage   = 16 << 20
)

// CutRequest asks for a cut.
type CutRequest struct {
	Partial  bool `json:"partial"`            // leave out what groups that are down hold
	Lasting  bool `json:"lasting,omitempty"`  // needs Families and Patches
	Families bool `json:"families,omitempty"` // the client knows key families

	Settings bool `json:"settings,omitempty"` // asks for Cut.Settings

	// These ask for the fields of Source.
	Patches    bool `json:"patches,omitempty"`
	SkipCaches bool `json:"skip_caches,omitempty"`
}

// Cut is the cluster at one instant, in pinned views.
type Cut struct {
	ID        uint64      `json:"id,string"`
	Time      int64       `json:"time"` // the latest log time, ms
	Shards    int         `json:"shards"`
	Sources   []Source    `json:"sources"`
	Missing   []shard.ID  `json:"missing"`
	Down      []shard.GID `json:"down"`
	Undecided []string    `json:"undecided"` // transactions whose decision is in a missing shard

	Cluster string   `json:"cluster,omitempty"` // its id
	Nodes   []string `json:"nodes,omitempty"`   // the HTTP addresses of the nodes that answer

	Families *shard.Families `json:"key_families,omitempty"`

	// Lasting says that every replica has a pin, which holds no memory. The cut can be the parent of a later one.
	Lasting bool `json:"lasting,omitempty"`

	// These equal Lasting. The command line of release 0.8.0 reads them.
	Resumable bool `json:"resumable,omitempty"` // the pins outlast their client for some minutes
	Copyable  bool `json:"copyable,omitempty"`  // it may be saved both as an increment and as a full point

	Settings *Settings `json:"settings,omitempty"`

	// ClockStep is how far, in ms, the node's wall clock has jumped ahead of the clock that log time follows.
	ClockStep int64 `json:"clock_step,omitempty"`

	// Only to PathRelease: with Saved, the seconds after which the next restore point is overdue. -1 says that none is expected.
	NextWithin int64 `json:"next_within,omitempty"`
	// Problem goes with NextWithin, and says why a standby cannot go on.
	Problem string `json:"problem,omitempty"`
	// Follower goes with NextWithin too, and asks to be the one that applies points. Since cluster version 9.
	Follower string `json:"follower,omitempty"`
	// Progress goes with NextWithin too, and says how far a standby has loaded some points.
	Progress string `json:"progress,omitempty"`

	// Only to PathRelease: the Settings.FileUsers of the other sites, separated by spaces.
	OtherFileUsers *string `json:"other_file_users,omitempty"`

	Idle  bool `json:"idle,omitempty"`  // only to PathRenew: the cut has not been read for minutes
	Saved bool `json:"saved,omitempty"` // only to PathRelease: a whole backup of this Time is stored
}

// Pins returns the cut without what is not needed to renew, read or release it.
func (c Cut) Pins() Cut {
	c.Settings = nil
	c.Nodes = nil
	return c
}

// Source is one group's part of a cut.
type Source struct {
	GID       shard.GID  `json:"gid"`
	Node      string     `json:"node"`
	Shards    []shard.ID `json:"shards"`
	Committed []string   `json:"committed"` // transactions whose intents count as written

	// These say how the keys are exported.
	Patches    bool `json:"patches,omitempty"`     // large collections are Keyed, or a Patch
	SkipCaches bool `json:"skip_caches,omitempty"` // keys that may be evicted are left out
	Once       bool `json:"once,omitempty"`        // the records of ONCE are included; the client sets it
}

// PageRequest asks for the records of a source from a cursor on.
type PageRequest struct {
	ID     uint64 `json:"id,string"`
	Source Source `json:"source"`
	Cursor Cursor `json:"cursor"`

	// If both cuts are lasting, these ask only for what differs from the same group's part of an earlier cut.
	Parent       uint64 `json:"parent,string,omitempty"`
	ParentSource Source `json:"parent_source,omitzero"`
}

// Page is the answer to a PageRequest.
type Page struct {
	Cursor           // of the next page
	Torn    []string `json:"torn,omitempty"` // quoted keys that end here, and disagree with their header
	Tally   Tally    `json:"tally,omitzero"` // only of a lasting cut
	Records []byte   `json:"-"`

	// NoParent says why the page was not compared with the parent of its request.
	NoParent string `json:"no_parent,omitempty"`
}

// Append appends the encoding of p: its JSON, then the records.
func (p Page) Append(b []byte) []byte {
	head, _ := json.Marshal(p) // it has only numbers, strings and bytes
	return append(wire.AppendBytes(b, head), p.Records...)
}

// ReadPage reads what Append wrote. The records alias b.
func ReadPage(b []byte) (p Page, err error) {
	r := wire.NewReader(b)
	err = json.Unmarshal(r.Bytes(), &p)
	p.Records = r.Rest()
	return p, err
}

// MarkerOp is an operation on a Marker.
type MarkerOp string

// The operations. All may be repeated.
const (
	GetMarker    MarkerOp = "get"
	CreateMarker MarkerOp = "create"
	UpdateMarker MarkerOp = "update" // does nothing if there is none
	DeleteMarker MarkerOp = "delete"
)

// MarkerRequest reads or changes the marker of a backup.
type MarkerRequest struct {
	Op     MarkerOp `json:"op"`
	Backup string   `json:"backup"`
	Files  int      `json:"files"`

	// Exclude has the patterns of the keys that clients may write meanwhile.
	Exclude []string `json:"exclude,omitempty"`

	// DropOnce deletes the cluster's records of ONCE if the marker exists.
	DropOnce bool `json:"drop_once,omitempty"`
}

// A marker's key is MarkerPrefix and the id of the backup.
const (
	MarkerDB     = kv.LowDatabases - 1
	MarkerPrefix = "shardkv:restore:"
)

// IsMarker says whether a key is the marker of a restore.
func IsMarker(db uint8, key []byte) bool {
	return db == MarkerDB && bytes.HasPrefix(key, []byte(MarkerPrefix))
}

// Marker is the key by which a cluster records an unfinished restore.
type Marker struct {
	Exists bool `json:"exists"`
	Files  int  `json:"files"` // that are restored, in the manifest's order

	// These are always true. The command line of release 0.8.0 reads them.
	TakesFunctions     bool `json:"takes_functions,omitempty"`
	TakesFieldTimes    bool `json:"takes_field_times,omitempty"`
	TakesHighDatabases bool `json:"takes_high_databases,omitempty"`
	TakesEarlierExpiry bool `json:"takes_earlier_expiry,omitempty"`

	// Unfinished is another backup whose marker the node knows of. Only GetMarker tells it.
	Unfinished string `json:"unfinished,omitempty"`
}
