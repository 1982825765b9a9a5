// Package introspect answers the commands that describe a node, its cluster and its clients
// (ACL, INFO, CLUSTER, CLIENT, COMMAND, CONFIG, LATENCY, SENTINEL, SLOWLOG), and keeps the statistics that they show.
//
// Its handlers touch no key and write to no client, so scripts and EXEC call them as a connection does.
package introspect

import (
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/access/users"
	"shardkv/node/messaging/notify"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/departure"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/sentinel"
	"shardkv/node/redis/slowlog"
	"shardkv/node/redis/tracking"
)

// RedisVersion is the version of Redis by which clients choose their commands.
const RedisVersion = "7.4.0"

// Config says where a Node finds what it shows. The fields are those of redis.Config.
type Config struct {
	Port          string
	Redirect      bool
	Clients       *clients.Registry
	Metrics       *Metrics
	Broker        *pubsub.Broker
	Tracking      *tracking.Table
	Network       peercall.Network // optional
	Notifications *notify.Service  // optional
	Users         *acl.Table
	StoredUsers   *users.Service // optional
	MapReaders    *departure.Readers
	Departure     departure.Backend
	Peers         func() []string
	Topology      func() Topology
	Info          func() Info
	UnservedSlots func() int                // optional
	Keyspace      func() ([]DBStats, error) // optional
	Caches        Caches                    // optional
	Sentinel      Sentinel
	SentinelNames []string
	SentinelPort  string // "" if there is none
	SentinelPorts func() []sentinel.Node
	Now           func() time.Time
	Log           *slog.Logger
}

// Node is what one client port shows of itself. Any goroutine may use it.
type Node struct {
	Stats      *Stats
	Standalone atomic.Bool // the client port refuses CLUSTER, and SENTINEL if that has its own port

	StrictCluster atomic.Bool // a cluster client that asks every master gets each key once

	config   Config
	started  time.Time
	runID    string
	totals   totals
	feed     feed
	denials  denialLog
	unserved singleflight.Group
	leaving  chan struct{}
}

// New returns a Node without statistics so far.
func New(config Config) *Node {
	var id [20]byte
	rand.Read(id[:]) // never fails
	stats := &Stats{commands: newCommandStats(), slow: slowlog.New(), metrics: config.Metrics, now: config.Now, log: config.Log}
	n := &Node{Stats: stats, config: config, started: time.Now(), totals: totals{sampledAt: time.Now()}, runID: hex.EncodeToString(id[:])}
	n.leaving = make(chan struct{})
	if config.Network != nil {
		clientsCall.Handle(config.Network, n.serveClients)
		denialsCall.Handle(config.Network, n.serveDenials)
		monitorCall.Handle(config.Network, n.serveMonitor)
		peercall.Slowlog.Handle(config.Network, n.serveSlowlog)
		peercall.BusyClients.Handle(config.Network, n.serveBusy)
	}
	return n
}

// Mode is what a node says it is: with redirects clients should follow the
// cluster protocol; without, one address is all they need.
func (n *Node) Mode() string {
	if n.config.Redirect {
		return "cluster"
	}
	return "standalone"
}

// Disabled returns the error for a command that the settings turn off, or "". Clients
// recognize a single Redis by its words.
func (n *Node) Disabled(name []byte) string {
	if n.Standalone.Load() && kv.IsWord(name, "CLUSTER") {
		return "ERR This instance has cluster support disabled"
	}
	return ""
}

// request is one command of a client. Its number of arguments is right.
type request struct {
	*Node
	client *clients.Client
	args   [][]byte
}

// handlers are found by the full names of package command.
var handlers = map[string]func(request) kv.Reply{
	"acl|cat":                          request.aclCat,
	"acl|deluser":                      request.aclDelUser,
	"acl|dryrun":                       request.aclDryRun,
	"acl|genpass":                      request.aclGenPass,
	"acl|getuser":                      request.aclGetUser,
	"acl|list":                         request.aclList,
	"acl|log":                          request.aclLog,
	"acl|save":                         request.aclSave,
	"acl|setuser":                      request.aclSetUser,
	"acl|users":                        request.aclUsers,
	"acl|whoami":                       request.whoAmI,
	"client|getname":                   request.clientGetName,
	"client|id":                        request.clientID,
	"client|info":                      request.clientInfo,
	"client|kill":                      request.clientKill,
	"client|list":                      request.clientList,
	"client|no-evict":                  request.clientSwitch,
	"client|no-touch":                  request.clientNoTouch,
	"client|setinfo":                   request.clientSetInfo,
	"client|setname":                   request.clientSetName,
	"client|unblock":                   request.clientUnblock,
	"cluster|info":                     request.clusterInfo,
	"cluster|keyslot":                  request.clusterKeySlot,
	"cluster|myid":                     request.clusterMyID,
	"cluster|nodes":                    withSlotMap(view.clusterNodes),
	"cluster|shards":                   withSlotMap(view.clusterShards),
	"cluster|slots":                    withSlotMap(view.clusterSlots),
	"command":                          request.commandInfo,
	"command|count":                    request.commandCount,
	"command|docs":                     request.commandDocs,
	"command|getkeys":                  request.commandGetKeys,
	"command|info":                     request.commandInfo,
	"command|list":                     request.commandList,
	"config|get":                       request.configGet,
	"config|resetstat":                 request.configResetStat,
	"config|set":                       request.configSet,
	"echo":                             request.echo,
	"info":                             request.info,
	"latency|histogram":                request.latencyHistogram,
	"latency|history":                  request.latencyEvents,
	"latency|latest":                   request.latencyEvents,
	"latency|reset":                    request.latencyReset,
	"module|list":                      request.moduleList,
	"role":                             request.role,
	"sentinel|ckquorum":                request.sentinelCheckQuorum,
	"sentinel|get-master-addr-by-name": request.sentinelMasterAddr,
	"sentinel|master":                  request.sentinelMaster,
	"sentinel|masters":                 request.sentinelMasters,
	"sentinel|myid":                    request.clusterMyID,
	"sentinel|replicas":                request.sentinelReplicas,
	"sentinel|sentinels":               request.sentinelSentinels,
	"sentinel|slaves":                  request.sentinelReplicas,
	"slowlog|get":                      request.slowlogGet,
	"slowlog|len":                      request.slowlogLen,
	"slowlog|reset":                    request.slowlogReset,
	"time":                             request.time,
}

// Handles says whether Run takes a command.
func Handles(cmd *command.Command) bool { return cmd.IsHelp() || handlers[cmd.FullName] != nil }

// Run answers a command that its client may run.
func (n *Node) Run(c *clients.Client, cmd *command.Command, args [][]byte) kv.Reply {
	if text := n.Disabled(args[0]); text != "" {
		return kv.ErrorReply(text)
	}
	if cmd.IsHelp() {
		return help(command.Lookup(args[0]))
	}
	return handlers[cmd.FullName](request{n, c, args})
}

func help(cmd *command.Command) kv.Reply {
	lines := []string{strings.ToUpper(cmd.Name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, s := range cmd.Subs {
		lines = append(lines, strings.ToUpper(s.Name), "    "+s.Doc.Summary)
	}
	return reply.List(lines, kv.StatusReply)
}

func (r request) echo() kv.Reply { return kv.BulkReply(r.args[1]) }

func (request) moduleList() kv.Reply { return kv.ArrayOf() }

func (r request) time() kv.Reply {
	now := r.config.Now()
	return kv.ArrayOf(reply.Text(number(now.Unix())), reply.Text(strconv.Itoa(now.Nanosecond()/1000)))
}
