package topology

import (
	"encoding/binary"
	"math"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/migrate"
	"shardkv/node/peers/hostinfo"
	"shardkv/node/peers/rpc"
)

const reportVersion = 3

// Report is what a node says of itself.
type Report struct {
	Node     string // id
	Name     string
	Wall     int64  // its wall clock, ms since the Unix epoch
	Config   uint64 // number of the newest config it holds
	Replicas []Replica
	Problems []string

	Counts       Counts
	askerRemoved bool // the node that asked has been removed

	Host      hostinfo.Host
	Withdrawn []shard.GID // replicas that are still on its disk, and not offered
}

// Replica is one node's replica of a group, or its offer of one.
type Replica struct {
	GID     shard.GID // 0: the ctrler
	Epoch   uint64    // of the group; 0 while it belongs to none
	Server  string    // its ServerID
	Running bool      // it is open; else nothing below is set, except Fault
	Fault   string    // why it is not open, or has failed

	Leader  string // ServerID of the leader it follows; "" = none
	Term    uint64
	Leading bool
	Ready   bool // leading and serving
	Commit  uint64
	Applied uint64
	Servers []consensus.Server
	Config  uint64                // newest config applied
	States  [migrate.Statuses]int // shards by status
	Keys    int64                 // estimates of what it serves, by the leader only
	Bytes   int64

	// See machine.View.Standby.
	Closed bool
	Point  int64
}

// runningClosed takes the place of Running in the encoding of a replica that is Closed.
const runningClosed = 2

// Append appends the encoding of p.
func (p Report) Append(b []byte) []byte {
	b = append(b, reportVersion)
	b = wire.AppendString(wire.AppendString(b, p.Node), p.Name)
	b = binary.AppendVarint(b, p.Wall)
	b = binary.AppendUvarint(b, p.Config)
	b = binary.AppendUvarint(b, uint64(len(p.Replicas)))
	for _, r := range p.Replicas {
		b = r.append(b)
	}
	b = wire.AppendStrings(b, p.Problems)
	if p.Counts == (Counts{}) && !p.askerRemoved && p.Host == (hostinfo.Host{}) {
		return b
	}
	b = wire.AppendBool(appendCount(appendCount(b, p.Counts.Ctrler), p.Counts.Group), p.askerRemoved)
	if p.Host == (hostinfo.Host{}) {
		return b
	}
	b = shard.AppendGIDs(p.Host.Append(b), p.Withdrawn)
	return p.Host.AppendV5(p.Host.AppendV4(b))
}

// ReadReport reads what Append wrote.
func ReadReport(r *wire.Reader) Report {
	r.Version(reportVersion, "report")
	p := Report{Node: r.String(), Name: r.String(), Wall: r.Varint(), Config: r.Uvarint()}
	for range rpc.Count(r, 5, maxReplicas) {
		p.Replicas = append(p.Replicas, readReplica(r))
	}
	for range rpc.Count(r, 1, maxProblems) {
		p.Problems = append(p.Problems, r.String())
	}
	if r.Len() > 0 {
		p.Counts, p.askerRemoved = Counts{readCount(r), readCount(r)}, r.Bool()
	}
	if r.Len() > 0 {
		p.Host, p.Withdrawn = hostinfo.Read(r), shard.ReadGIDs(r)
	}
	if r.Len() > 0 {
		p.Host.ReadV4(r)
	}
	if r.Len() > 0 {
		p.Host.ReadV5(r)
	}
	return p
}

func (p Replica) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(p.GID))
	b = binary.AppendUvarint(b, p.Epoch)
	b = wire.AppendString(b, p.Server)
	b = wire.AppendString(b, p.Fault)
	b = wire.AppendBool(b, p.Running)
	if !p.Running {
		return b
	}
	if p.Closed {
		b[len(b)-1] = runningClosed
		b = binary.AppendVarint(b, p.Point)
	}
	b = wire.AppendString(b, p.Leader)
	b = binary.AppendUvarint(b, p.Term)
	b = wire.AppendBool(wire.AppendBool(b, p.Leading), p.Ready)
	b = wire.AppendUvarints(b, p.Commit, p.Applied, p.Config, uint64(p.Keys), uint64(p.Bytes))
	b = binary.AppendUvarint(b, uint64(len(p.Servers)))
	for _, s := range p.Servers {
		b = wire.AppendBool(wire.AppendString(b, s.ID), s.Voter)
		b = binary.AppendUvarint(b, uint64(min(s.StandsStill.Milliseconds(), maxStandsStill)))
	}
	for _, n := range p.States {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

func readReplica(r *wire.Reader) Replica {
	p := Replica{GID: shard.ReadGID(r), Epoch: r.Uvarint(), Server: r.String(), Fault: r.String()}
	running := r.Int(runningClosed)
	if running == 0 {
		return p
	}
	p.Running = true
	if running == runningClosed {
		p.Closed = true
		p.Point = r.Varint()
	}
	p.Leader, p.Term, p.Leading, p.Ready = r.String(), r.Uvarint(), r.Bool(), r.Bool()
	p.Commit, p.Applied, p.Config = r.Uvarint(), r.Uvarint(), r.Uvarint()
	p.Keys, p.Bytes = int64(r.Uvarint()), int64(r.Uvarint())
	for range rpc.Count(r, 3, maxServers) {
		p.Servers = append(p.Servers, consensus.Server{ID: r.String(), Voter: r.Bool(), StandsStill: time.Duration(r.Int(maxStandsStill)) * time.Millisecond})
	}
	for i := range p.States {
		p.States[i] = r.Int(shard.MaxShards)
	}
	return p
}

// alike says that two views of a replica agree in what routing looks at.
func (p Replica) alike(q Replica) bool {
	return p.Running == q.Running && p.Leader == q.Leader && p.Term == q.Term && p.Leading == q.Leading &&
		p.Ready == q.Ready && p.Server == q.Server && p.Epoch == q.Epoch
}

// Counts are the voter counts in a node's configuration file.
type Counts struct{ Ctrler, Group reconcile.Count }

func appendCount(b []byte, c reconcile.Count) []byte {
	return wire.AppendBool(binary.AppendUvarint(b, uint64(c.Voters)), c.Explicit)
}

func readCount(r *wire.Reader) reconcile.Count {
	return reconcile.Count{Voters: r.Int(math.MaxInt32), Explicit: r.Bool()}
}
