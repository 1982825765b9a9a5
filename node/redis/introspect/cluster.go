package introspect

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/redis/reply"
)

// Topology is a snapshot of the cluster for CLUSTER SLOTS, SHARDS, NODES, INFO
// and MYID.
type Topology struct {
	Self   string      // node id of this node, 32 hex digits
	Epoch  uint64      // number of the config that this shows
	Nodes  []Peer      // every known node, sorted by name
	Ranges []SlotRange // ascending, not overlapping; slots that nobody owns are missing
}

// Peer is a node as its clients see it.
type Peer struct {
	ID    string // node id, 32 hex digits
	Name  string
	Host  string // IP address or host name of the client port
	Port  int
	Alive bool
}

// SlotRange is a range of slots owned by one group.
type SlotRange struct {
	First, Last uint16   // both included
	GID         uint32   // the owner
	Leader      string   // node id of the leader; "" = none known
	Replicas    []string // node ids of the other servers of the group, sorted
}

// busOffset is where Redis's nodes have their cluster bus above the client
// port; clients only print it.
const busOffset = 10_000

// clusterID is a node id as Redis's cluster has them: 40 hex digits.
func clusterID(node string) string { return (node + strings.Repeat("0", 40))[:40] }

// view is a Topology made ready for the CLUSTER commands.
type view struct {
	Topology
	peers map[string]Peer
}

func (n *Node) topology() view {
	v := view{Topology: n.config.Topology()}
	v.peers = make(map[string]Peer, len(v.Nodes))
	for _, p := range v.Nodes {
		v.peers[p.ID] = p
	}
	if n.StrictCluster.Load() && n.config.Redirect {
		v.Ranges = byMaster(v.Ranges)
	}
	// Ranges of one group beside each other are one range to a client.
	merged := make([]SlotRange, 0, len(v.Ranges))
	for _, r := range v.Ranges {
		if n := len(merged); n > 0 && sameServers(merged[n-1], r) && int(merged[n-1].Last)+1 == int(r.First) {
			merged[n-1].Last = r.Last
			continue
		}
		merged = append(merged, r)
	}
	v.Ranges = merged
	return v
}

func sameServers(a, b SlotRange) bool {
	return a.GID == b.GID && a.Leader == b.Leader && slices.Equal(a.Replicas, b.Replicas)
}

// led are the ranges whose leader is known.
func (v view) led() []SlotRange {
	return slices.DeleteFunc(slices.Clone(v.Ranges), func(r SlotRange) bool {
		_, known := v.peers[r.Leader]
		return !known
	})
}

// servers are the nodes of a range that clients may ask, its leader first.
func (v view) servers(r SlotRange) []Peer {
	all := []Peer{v.peers[r.Leader]}
	for _, id := range r.Replicas {
		if p, known := v.peers[id]; known && p.Alive && id != r.Leader {
			all = append(all, p)
		}
	}
	return all
}

func (r request) clusterKeySlot() kv.Reply { return reply.Int(shard.Slot(r.args[2])) }

func (r request) clusterMyID() kv.Reply { return reply.Text(clusterID(r.config.Topology().Self)) }

func (v view) clusterSlots() kv.Reply {
	return reply.List(v.led(), func(slots SlotRange) kv.Reply {
		items := []kv.Reply{reply.Int(slots.First), reply.Int(slots.Last)}
		for _, p := range v.servers(slots) {
			items = append(items, kv.ArrayOf(reply.Text(p.Host), reply.Int(p.Port), reply.Text(clusterID(p.ID)), kv.ArrayOf()))
		}
		return kv.ArrayOf(items...)
	})
}

// clusterShards has one entry a group: Redis calls that a shard.
func (v view) clusterShards() kv.Reply {
	var groups [][]SlotRange
	index := make(map[uint32]int)
	for _, r := range v.led() {
		at, known := index[r.GID]
		if !known {
			at = len(groups)
			index[r.GID] = at
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], r)
	}
	return reply.List(groups, func(ranges []SlotRange) kv.Reply {
		var slots []kv.Reply
		for _, r := range ranges {
			slots = append(slots, reply.Int(r.First), reply.Int(r.Last))
		}
		nodes := reply.List(v.servers(ranges[0]), func(p Peer) kv.Reply { return shardNode(p, p.ID == ranges[0].Leader) })
		return reply.Map(reply.Text("slots"), kv.ArrayOf(slots...), reply.Text("nodes"), nodes)
	})
}

func shardNode(p Peer, leader bool) kv.Reply {
	text, role, health := reply.Text, "replica", "online"
	if leader {
		role = "master"
	}
	if !p.Alive {
		health = "fail"
	}
	return reply.Map(
		text("id"), text(clusterID(p.ID)), text("port"), reply.Int(p.Port), text("ip"), text(p.Host), text("endpoint"), text(p.Host),
		text("role"), text(role), text("replication-offset"), reply.Int(0), text("health"), text(health),
	)
}

// clusterNodes has one line a node. A node that leads anything is a master; one
// that only follows is a replica of the first leader it follows.
func (v view) clusterNodes() kv.Reply {
	slots, follows := make(map[string][]string), make(map[string]string)
	for _, r := range v.led() {
		span := strconv.Itoa(int(r.First))
		if r.Last != r.First {
			span += "-" + strconv.Itoa(int(r.Last))
		}
		slots[r.Leader] = append(slots[r.Leader], span)
		for _, id := range r.Replicas {
			if follows[id] == "" {
				follows[id] = r.Leader
			}
		}
	}
	var b strings.Builder
	for _, p := range v.Nodes {
		role, master, link := "master", "-", "connected"
		if len(slots[p.ID]) == 0 && follows[p.ID] != "" && follows[p.ID] != p.ID {
			role, master = "slave", clusterID(follows[p.ID])
		}
		if p.ID == v.Self {
			role = "myself," + role
		}
		if !p.Alive {
			role, link = role+",fail", "disconnected"
		}
		fmt.Fprintf(&b, "%s %s:%d@%d %s %s 0 0 %d %s", clusterID(p.ID), p.Host, p.Port, p.Port+busOffset, role, master, v.Epoch, link)
		for _, s := range slots[p.ID] {
			b.WriteString(" " + s)
		}
		b.WriteByte('\n')
	}
	return reply.Verbatim(b.String())
}

// unservedSlots asks the cluster, once for all concurrent callers. It costs a call to
// every replica, and clients that reconnect together all send CLUSTER INFO.
func (n *Node) unservedSlots() int {
	slots, _, _ := n.unserved.Do("", func() (any, error) { return n.config.UnservedSlots(), nil })
	return slots.(int)
}

func (r request) clusterInfo() kv.Reply {
	v := r.topology()
	assigned, ok, leaders := 0, 0, make(map[uint32]bool)
	for _, r := range v.Ranges {
		assigned += int(r.Last) - int(r.First) + 1
	}
	for _, r := range v.led() {
		ok += int(r.Last) - int(r.First) + 1
		leaders[r.GID] = true
	}
	if r.config.UnservedSlots != nil {
		ok = max(0, min(ok, assigned-r.unservedSlots())) // an owner with a leader may still wait for its data
	}
	size := len(leaders)
	if r.hasOneMaster() {
		size = min(size, 1)
	}
	state := "ok"
	if ok < shard.Slots {
		state = "fail"
	}
	var b strings.Builder
	for _, f := range []Field{
		{"cluster_state", state},
		{"cluster_slots_assigned", strconv.Itoa(assigned)},
		{"cluster_slots_ok", strconv.Itoa(ok)},
		{"cluster_slots_pfail", "0"},
		{"cluster_slots_fail", strconv.Itoa(assigned - ok)},
		{"cluster_known_nodes", strconv.Itoa(len(v.Nodes))},
		{"cluster_size", strconv.Itoa(size)},
		{"cluster_current_epoch", strconv.FormatUint(v.Epoch, 10)},
		{"cluster_my_epoch", strconv.FormatUint(v.Epoch, 10)},
	} {
		b.WriteString(f.Name + ":" + f.Value + "\r\n")
	}
	return reply.Verbatim(b.String())
}
