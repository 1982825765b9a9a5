package backup

import (
	"slices"
	"strconv"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// The routes of a standby. Both take POST.
const (
	PathRole  = "/v1/standby/role"  // RoleRequest -> Site
	PathApply = "/v1/standby/apply" // see AppendApply
)

// FollowerLife is for how many ms after its last heartbeat a follower stays the one that applies points.
const FollowerLife = 8000

// TicketLife is for how many ms a Ticket is valid.
const TicketLife = 5000

// Ticket says which node has answered a request, and when. A change that opens a primary must bring one that is
// still valid, since the standby may be promoted while that change stalls.
type Ticket struct {
	Process string `json:"process"` // changes when the node restarts
	Uptime  int64  `json:"uptime"`  // ms
}

// Left returns for how many ms the ticket is still valid at the node that has just issued another.
func (t Ticket) Left(now Ticket) int64 {
	if t.Process != now.Process {
		return 0
	}
	return t.Uptime + TicketLife - now.Uptime
}

// RoleRequest reads the states of all shards, or with Next replaces them. After an error, any of them may be replaced.
type RoleRequest struct {
	Cluster string         `json:"cluster,omitempty"` // its id, which a change needs
	Terms   []uint64       `json:"terms,omitempty"`   // that each shard must have
	Next    standby.Shards `json:"next,omitempty"`
	Empty   Replaced       `json:"empty,omitempty"`

	Partial bool       `json:"partial,omitempty"` // a read leaves out the groups that do not answer
	Only    []shard.ID `json:"only,omitempty"`    // the shards that Terms and Next are for; nil for all

	Ticket Ticket `json:"ticket,omitzero"` // of a Site; only in a change that ConfirmsNodes
	Renew  bool   `json:"renew,omitempty"` // asks only for a new one

	// Incoming asks only whether so many bytes of records, whose files take Compressed, would fit once Empty is emptied.
	Incoming   int64 `json:"incoming,omitempty"`
	Compressed int64 `json:"compressed,omitempty"`
}

// ConfirmsNodes says whether the change leaves shards open that have a standby.
func (req RoleRequest) ConfirmsNodes() bool {
	return slices.ContainsFunc(req.Next, standby.State.OpenWithStandby)
}

// Command returns the write for one shard.
func (req RoleRequest) Command(s shard.ID) kv.Command {
	empty := kv.DBSet(req.Empty[s])
	if req.Empty[s] == AllDatabases {
		empty = kv.FirstDatabases(kv.Databases)
		empty.Add(kv.FunctionDB)
	}
	i := int(s)
	if req.Only != nil {
		i = slices.Index(req.Only, s)
	}
	return standby.Change{Term: req.Terms[i], Next: req.Next[i], Empty: empty}.Command()
}

// Site describes a cluster as a primary or a standby.
type Site struct {
	Cluster  string          `json:"cluster"`
	Version  version.Cluster `json:"version,omitempty"` // 0 at a node of release 0.8.0
	Ticket   Ticket          `json:"ticket,omitzero"`
	Nodes    []string        `json:"nodes"` // as in a Cut
	Families *shard.Families `json:"key_families,omitempty"`
	Followed bool            `json:"followed"`           // `backup follow` has been heard in time
	Follower string          `json:"follower,omitempty"` // the one that applies points at a standby, if any does
	Shards   standby.Shards  `json:"shards,omitempty"`   // none after a change
	Only     []shard.ID      `json:"only,omitempty"`     // after a partial read, those whose states are in Shards

	NoRoom string `json:"no_room,omitempty"` // why RoleRequest.Incoming would not fit

	FileUsers      string `json:"file_users,omitempty"`       // the fingerprint of the users in the nodes' files; since cluster version 9
	OtherFileUsers string `json:"other_file_users,omitempty"` // as it was told in a Cut
	UsersDiffer    string `json:"users_differ,omitempty"`     // a warning, if these two differ
}

// AppendApply appends the start of a request to PathApply. Records follow, of which those of one key are consecutive.
// A request that has failed may still take effect until the term is raised.
func AppendApply(b []byte, cluster string, term uint64) []byte {
	return wire.AppendUvarints(wire.AppendString(b, cluster), term)
}

// ReadApply reads a request to PathApply.
func ReadApply(body []byte) (cluster string, term uint64, records []byte, err error) {
	r := wire.NewReader(body)
	return r.String(), r.Uvarint(), r.Rest(), r.Err()
}

// ApplyCommand returns the write that applies a record of any form at a standby.
func (rec *Record) ApplyCommand(term uint64) (kv.Command, error) {
	piece := kv.Piece{Type: rec.Type, ExpireAt: rec.ExpireAt, First: rec.Offset == 0 && rec.Form != Patch, Sorted: rec.Form != Plain}
	items, err := rec.DecodeItems()
	if rec.Form == Keyed {
		items = slices.DeleteFunc(items, func(item [][]byte) bool { return len(item) <= 1 }) // as of a torn key
		piece.Sorted = rec.Type.KeepsSortKeys()
	}
	for i := range items {
		if rec.Form == Keyed && !piece.Sorted {
			items[i] = items[i][1:]
		} else if rec.Form == Plain && rec.Type == kv.List {
			items[i] = append(items[i], strconv.AppendInt(nil, rec.Offset+int64(i), 10))
		}
	}
	return kv.ApplyCommand(term, rec.DB, rec.Key, piece, items), err
}
