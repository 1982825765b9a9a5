package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"encoding/json"

	"shardkv/node/api"
	"shardkv/node/local/reach"
	"shardkv/node/ops/admin"
)

// cluster is a node's api.Cluster: package admin, plus readiness and leaving.
type cluster struct {
	*admin.Service
	n *Node
}

// NodeReady returns nil once this node has joined and its own replicas are open.
func (c cluster) NodeReady() error {
	n := c.n
	if n.closing.Load() || n.dir.Cluster().ID == "" || n.list.Alone() && !n.anyLed() {
		return cmp.Or(n.ready(), errors.New("this node has not joined the cluster"))
	}
	if gid, found := n.replicas.Closed(); found {
		return fmt.Errorf("this node's replica of %s is not open: see `shardkv status`", api.GroupName(gid))
	}
	return n.storedUsers.Ready(n.ctx)
}

// ClientReady returns nil unless this node is cut off, shutting down or part of a standby.
func (c cluster) ClientReady() error {
	if c.n.isClosed() {
		return errors.New("this cluster is a standby, or waits for `backup follow`")
	}
	return c.connected()
}

// connected returns nil unless this node is cut off or shutting down.
func (c cluster) connected() error {
	if err := c.n.clientReady(); err != nil {
		return err
	}
	return c.n.storedUsers.Ready(c.n.ctx)
}

// VoterReady returns nil if this node serves clients and no Raft group misses its vote.
func (c cluster) VoterReady() error {
	n := c.n
	if !n.started.Load() {
		return errors.New("this node is starting")
	}
	view := reach.View{ID: n.dir.Node(), Name: n.cfg.Name, Table: n.peers.Table(), Registry: n.peers.Registry()}
	return cmp.Or(c.connected(), n.votes.Check(view))
}

// Ready returns nil once this node can serve clients. After that, a group without a leader
// is no reason while another one has one: every node would give it, and a load balancer
// would have none left.
func (c cluster) Ready() error {
	n := c.n
	err := n.ready()
	if err == nil {
		n.served.Store(true)
		return n.storedUsers.Ready(n.ctx)
	}
	if n.served.Load() && !n.closing.Load() && !n.list.Alone() && n.anyLed() {
		return n.storedUsers.Ready(n.ctx)
	}
	return err
}

// ready returns nil once this node can serve clients, else why not.
func (n *Node) ready() error {
	if n.closing.Load() {
		return errors.New("this node is shutting down")
	}
	if n.dir.Cluster().ID == "" {
		return fmt.Errorf("the cluster has not formed: %s", n.waiting())
	}
	t := n.peers.Table()
	if t.Config.Num == 0 {
		if silent := n.list.Unheard(); len(silent) > 0 {
			return fmt.Errorf("no configuration is known; no answer from %s", strings.Join(silent, ", "))
		}
		return fmt.Errorf("no configuration is known: no group has joined yet")
	}
	for gid := range t.Config.Groups {
		if !t.Nodes[t.Leaders[gid]].Reachable() {
			text := api.GroupName(gid) + " has no leader that answers"
			if silent := n.list.Unheard(); len(silent) > 0 { // with a wrong gossip key it hears nobody
				text += "; no answer from " + strings.Join(silent, ", ")
			}
			return errors.New(text)
		}
	}
	return nil
}

// anyLed says whether a group in use has a leader that answers.
func (n *Node) anyLed() bool {
	t := n.peers.Table()
	for _, gid := range reach.GroupsInUse(t) {
		if t.Nodes[t.Leaders[gid]].Reachable() {
			return true
		}
	}
	return false
}

// waiting says what keeps the cluster from forming.
func (n *Node) waiting() string {
	var lines []string
	if silent := n.list.Unheard(); len(silent) > 0 {
		lines = append(lines, "no answer from "+strings.Join(silent, ", "))
	}
	if c := n.replicas.Ctrler(); c != nil {
		lines = append(lines, c.Waiting()...)
	} else if err := n.replicas.Fault(0); err != nil {
		lines = append(lines, "the ctrler replica here is down: "+err.Error())
	} else if text := n.differs(); text != "" {
		lines = append(lines, text)
	}
	if len(lines) == 0 {
		return "waiting for its ctrler nodes"
	}
	return strings.Join(lines, "; ")
}

// differs names a node whose settings do not fit the cluster that this node waits for, and
// says which; "" if there is none. A ctrler replica finds that out by itself (Waiting), so
// this is for nodes without one.
func (n *Node) differs() string {
	own := n.cfg.Cluster
	for _, m := range n.members() {
		switch {
		case !m.Alive:
		case m.Shards != own.Shards:
			return fmt.Sprintf("%s has shards = %d, this node %d", m.Name, m.Shards, own.Shards)
		case m.Placement != own.Placement:
			return fmt.Sprintf("%s has placement = %q, this node %q", m.Name, m.Placement, own.Placement)
		}
	}
	return ""
}

// warnings tells what this node finds doubtful about itself, one line each.
func (n *Node) warnings() []string {
	return slices.Concat(n.steady.Warnings(n.cfg.Name), n.slowDisk.Warnings(n.cfg.Name), n.reloaded.Load().warnings(n.cfg.Name),
		n.securityWarnings(), n.nameWarnings(), n.familyWarnings(), n.clientWarnings(), n.overloadWarnings(), n.replicas.Warnings())
}

func (n *Node) overloadWarnings() []string {
	if !n.listed.Load() { // The router may not be open yet.
		return nil
	}
	return append(n.router.Gates().Warnings(n.cfg.Name), n.router.Coordinator().Warnings(n.cfg.Name)...)
}

// familyWarnings tells of a file whose key families are not those that the cluster formed with.
func (n *Node) familyWarnings() []string {
	if n.cfg.KeyFamilies == nil || !n.started.Load() {
		return nil
	}
	config := n.peers.Table().Config
	if config.Num == 0 || config.Families.Equal(n.cfg.Families()) {
		return nil
	}
	lists, _ := json.Marshal(append([][]string{}, config.Families.Lists()...)) // which is also TOML
	return []string{fmt.Sprintf("%s ignores the cluster.key_families of its file, since the cluster formed with %s: "+
		"remove the key, or restore a backup into a new cluster", n.cfg.Name, lists)}
}

// nameWarnings tells of peers that this node reaches only at the addresses that last worked.
func (n *Node) nameWarnings() []string {
	names := n.trans.Unresolved()
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s cannot resolve %s, and uses the addresses that last worked: repair its name service before you restart it",
		n.cfg.Name, strings.Join(names, ", "))}
}

// formedAlone tells of a cluster that has never had another member, although its file now asks for several.
// That is how a node ends up if it is started before its host is set up.
func (n *Node) formedAlone() string {
	if n.cfg.Cluster.CtrlerReplicas == 1 || !n.listed.Load() || !n.list.Alone() || len(n.peers.Registry().Names) != 1 {
		return ""
	}
	return fmt.Sprintf("%s formed a cluster of one before its file named other seeds, and clusters that formed apart never merge: "+
		"unless the other hosts are new and meant to join it, start over: save any keys with `shardkv backup create`, "+
		"stop the node, move %s aside, and start it again", n.cfg.Name, n.cfg.DataDir)
}

// problems tells what this node finds wrong with itself, one line each.
func (n *Node) problems() (lines []string) {
	lines = n.replicas.Problems()
	if n.listed.Load() {
		lines = append(lines, n.router.Coordinator().Problems()...)
	}
	if n.listed.Load() && n.dir.Cluster().ID == "" {
		lines = append(lines, fmt.Sprintf("%s waits for the cluster to form: %s", n.cfg.Name, n.waiting()))
	}
	if text := n.formedAlone(); text != "" {
		lines = append(lines, text)
	} else if n.listed.Load() && n.dir.Cluster().ID != "" && n.list.Alone() { // the others see that it answers, and would call all well
		lines = append(lines, fmt.Sprintf("%s hears no other node by gossip, so it can call none: if they run, correct gossip.key or gossip.join there",
			n.cfg.Name))
	}
	if n.started.Load() {
		lines = append(lines, n.logTimeProblems()...)
	}
	if text := n.disk.Problem(n.cfg.Name); text != "" {
		lines = append(lines, text)
	}
	lines = append(lines, n.reloaded.Load().problems(n.cfg.Name)...)
	lines = append(lines, n.credentials.Load().Expiry(time.Now())...)
	return append(lines, n.upgrade.Problems()...)
}
