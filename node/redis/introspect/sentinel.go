package introspect

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/sentinel"
)

// Sentinel is what SENTINEL asks of a *sentinel.Service.
type Sentinel interface {
	Serves() bool
	Master(client netip.Addr) (m sentinel.Master, ok bool)
	Others() []sentinel.Node
	// Polled is told which clients ask for the master.
	Polled(client netip.Addr, repeated bool)
}

var noSuchMaster = kv.ErrorReply("ERR No such master with that name")

// IsDiscovery says whether clients use a command to find or confirm the master.
func IsDiscovery(cmd *command.Command) bool {
	if cmd.FullName == "sentinel|ckquorum" || cmd.FullName == "sentinel|myid" { // Monitors want an answer from a node that is cut off.
		return false
	}
	return cmd.FullName == "role" || strings.HasPrefix(cmd.FullName, "sentinel")
}

// AnswersDiscovery says whether this node can answer such a command. If not, the connection must
// be closed: Predis and node-redis try the next node only after a connection error.
func (n *Node) AnswersDiscovery(cmd *command.Command, args [][]byte) bool {
	switch s := n.config.Sentinel; {
	case s == nil:
		return true
	case !s.Serves():
		return false
	case cmd.FullName == "sentinel|masters" && len(n.config.SentinelNames) > 0,
		len(args) > 2 && slices.Contains(n.config.SentinelNames, string(args[2])):
		_, ok := s.Master(netip.Addr{}) // A node knows the masters of all clients, or of none.
		return ok
	}
	return true
}

// role is the same on every node, since each takes writes.
func (r request) role() kv.Reply {
	if r.client.AtSentinelPort {
		return kv.ArrayOf(reply.Text("sentinel"), reply.List(r.config.SentinelNames, reply.Text))
	}
	return kv.ArrayOf(reply.Text("master"), reply.Int(0), kv.ArrayOf())
}

// otherSentinels returns the other nodes, each at the kind of port that the client uses here.
func (r request) otherSentinels() []sentinel.Node {
	if r.client.AtSentinelPort {
		return r.config.SentinelPorts()
	}
	return r.config.Sentinel.Others()
}

func (r request) namesMaster() bool {
	return slices.Contains(r.config.SentinelNames, string(r.args[2]))
}

// sentinelMasterAddr answers nil for an unknown name, or if the master was lost since AnswersDiscovery.
func (r request) sentinelMasterAddr() kv.Reply {
	if r.namesMaster() {
		r.client.AskedMaster = true
		if m, ok := r.config.Sentinel.Master(r.client.IP()); ok {
			host, port, _ := net.SplitHostPort(m.Addr)
			return kv.ArrayOf(reply.Text(host), reply.Text(port))
		}
	}
	return kv.Reply{Kind: kv.NilArray}
}

func (r request) sentinelMaster() kv.Reply {
	if !r.namesMaster() {
		return noSuchMaster
	}
	return r.describeMaster(string(r.args[2]))
}

func (r request) sentinelMasters() kv.Reply {
	return reply.List(r.config.SentinelNames, r.describeMaster)
}

// describeMaster marks a master that is not known to serve as down. An error would
// end the search of redis-py, where this makes it ask the next sentinel.
func (r request) describeMaster(name string) kv.Reply {
	m, ok := r.config.Sentinel.Master(r.client.IP())
	flags := "master"
	if !ok {
		flags = "s_down,o_down,master,disconnected"
	}
	return describeInstance(name, m.Node, flags, "info-refresh", "0", "role-reported", "master",
		"role-reported-time", number(time.Since(r.started).Milliseconds()), "config-epoch", strconv.FormatUint(m.Epoch, 10),
		"num-slaves", "0", "num-other-sentinels", strconv.Itoa(len(r.otherSentinels())), "quorum", "1",
		"failover-timeout", number(sentinel.FailoverTimeout.Milliseconds()), "parallel-syncs", "1")
}

// sentinelCheckQuorum answers in Sentinel's words, which monitors match.
func (r request) sentinelCheckQuorum() kv.Reply {
	if !r.namesMaster() {
		return noSuchMaster
	}
	usable := len(r.otherSentinels()) + 1
	if !r.config.Sentinel.Serves() {
		return reply.Errorf("NOQUORUM %d usable Sentinels. Not enough available Sentinels to reach the majority and authorize a failover", usable)
	}
	return kv.StatusReply(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

func (r request) sentinelSentinels() kv.Reply {
	if !r.namesMaster() {
		return noSuchMaster
	}
	if r.client.AskedMaster {
		r.config.Sentinel.Polled(r.client.IP(), r.client.HasPolled)
		r.client.HasPolled = true
		r.client.AskedMaster = false
	}
	return reply.List(r.otherSentinels(), func(n sentinel.Node) kv.Reply {
		return describeInstance(clusterID(n.ID), n, "sentinel", "last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
	})
}

// sentinelReplicas lists none: clients expect ROLE to say slave at a replica, and without
// any they read from the master.
func (r request) sentinelReplicas() kv.Reply {
	if !r.namesMaster() {
		return noSuchMaster
	}
	return kv.ArrayOf()
}

// describeInstance returns a map in which, as in Sentinel's, every value is a string.
func describeInstance(name string, n sentinel.Node, flags string, more ...string) kv.Reply {
	host, port, err := net.SplitHostPort(n.Addr)
	if err != nil { // None has been chosen, and clients parse the port.
		port = "0"
	}
	fields := []string{
		"name", name, "ip", host, "port", port, "runid", clusterID(n.ID), "flags", flags,
		// A silent node is replaced or no longer listed, so the ages of pings are not kept.
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply", "0",
		"down-after-milliseconds", number(sentinel.DownAfter.Milliseconds()),
	}
	return reply.Map(reply.Each(append(fields, more...), reply.Text)...)
}
