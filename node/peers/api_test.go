package peers_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/membership"
	"shardkv/migrate"
	"shardkv/migrate/driver"
	"shardkv/node/peers"
)

// The types of this package are aliases, into which apidiff does not look. This file compiles
// only while their released fields and methods are there, with their types.
var (
	_ = peers.Table{Config: shard.Config{}, Nodes: map[string]peers.Node{}, Leaders: map[shard.GID]string{}, Holders: map[shard.GID][]peers.Held{}}
	_ = peers.Node{Member: membership.Member{}, Answers: true, Report: peers.Report{}, Offset: int64(0)}
	_ = peers.Held{Node: "", Replica: peers.Replica{}}
	_ = peers.Report{Node: "", Name: "", Wall: int64(0), Config: uint64(0), Replicas: []peers.Replica{}, Problems: []string{}, Counts: peers.Counts{}}
	_ = peers.Replica{
		GID: shard.GID(0), Epoch: uint64(0), Server: "", Running: true, Fault: "", Leader: "", Term: uint64(0), Leading: true, Ready: true,
		Commit: uint64(0), Applied: uint64(0), Servers: []consensus.Server{}, Config: uint64(0), States: [migrate.Statuses]int{}, Keys: int64(0), Bytes: int64(0),
	}
	_ = peers.Counts{Ctrler: reconcile.Count{}, Group: reconcile.Count{}} == peers.Counts{}
	_ = peers.Hint{Config: uint64(0), Registry: uint64(0), Leading: []peers.Leading{}}
	_ = peers.Leading{GID: shard.GID(0), Epoch: uint64(0), Term: uint64(0)} == peers.Leading{}
	_ = peers.Registry{At: uint64(0), Cluster: placement.Cluster{}, Groups: map[shard.GID]placement.Group{}, Names: map[string]string{}, Hosts: placement.Hosts{}}
	_ = peers.Offer{GID: shard.GID(0), Server: "", Epoch: uint64(0), Fault: ""} == peers.Offer{}
	_ = peers.Change{Verb: peers.Verb(byte(0)), Request: placement.RequestID{}, Expect: uint64(0), GIDs: []shard.GID{}, Shard: uint64(0), To: shard.GID(0), DryRun: true}
	_ = peers.Changed{Num: uint64(0), Moves: []placement.Transfer{}}
	_ = peers.ShardReport{Config: uint64(0), Leading: true, Shards: []peers.Shard{}}
	_ = peers.Shard{
		Shard: shard.ID(0), Status: migrate.Serving, Num: uint64(0), Peer: shard.GID(0), Keys: int64(0), Bytes: int64(0), Pull: &driver.Progress{},
		SizeKnown: true, Inherited: float64(0), CatchingUp: true, Rate: int64(0),
	} == peers.Shard{}
	_ = peers.DBStats{Keys: int64(0), Expiring: int64(0), MeanTTL: int64(0)} == peers.DBStats{}

	_ interface {
		error
		Unwrap() error
	} = &peers.NotLeaderError{Leader: ""}
	_ interface {
		Reachable() bool
		Resigned(shard.GID) bool
		Deaf() bool
		Idle(peers.Replica) (time.Duration, time.Duration)
	} = peers.Node{}
	_ = []interface{ Append([]byte) []byte }{peers.Report{}, peers.Hint{}}
)

// An interface can neither lose a method nor gain one.
func TestReleasedInterfaces(t *testing.T) {
	for typ, want := range map[reflect.Type]string{
		reflect.TypeFor[peers.Network](): "Ask Bulk Call Handle HandleBulk HandleQuick",
		reflect.TypeFor[peers.Local]():   "Ctrler Disk Group Offers Problems Wall",
		reflect.TypeFor[peers.Ctrler]():  "Join Leave Move Newest NewestKnown PlanJoin PlanLeave PlanMove Query Receive Remove ServerID State Status Term",
		reflect.TypeFor[peers.Group](): "Chunks Condemn Count Drop Epoch Execute GID HashSpan Hashes Latencies Pin Point Progress Published Raft " +
			"Reach Reached Read ReadFor ReadReached Remove ServerID States Term Walk",
	} {
		var names []string
		for i := range typ.NumMethod() {
			names = append(names, typ.Method(i).Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%v has %s", typ, got)
		}
	}
}
