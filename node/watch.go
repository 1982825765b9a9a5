package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/wake"
	"shardkv/membership"
	"shardkv/node/api"
)

// watchEvery is how often a node looks at itself without being woken.
const watchEvery = time.Second

// watch keeps this node and gossip informed of each other until ctx ends. It learns the
// cluster's identity from the members, wakes those who wait for news of them, and has
// gossip tell what this node has become.
func (n *Node) watch(ctx context.Context) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		n.learnCluster()
		n.warnOnce(n.peers.Registry().Cluster)
		n.list.Ready(n.ready() == nil)
		select {
		case <-ctx.Done():
			return
		case err := <-n.list.Conflict():
			n.fail(fmt.Errorf("%w: %w", errIdentity, err))
		case err := <-n.http.Failed():
			n.fail(err)
		case <-n.list.Changed():
			n.peers.Wake()
		case <-n.peers.Seen():
			n.registered.Wake()
		case <-tick.C:
		}
		wake.Poke(n.world)
	}
}

// warnOnce logs it if the config file of this node names other replica counts than the
// cluster was formed with. It does so once, when the cluster's are known.
func (n *Node) warnOnce(rec placement.Cluster) {
	if rec.ID == "" {
		return
	}
	n.warned.Do(func() {
		if rec.CtrlerReplicas != n.cfg.Cluster.CtrlerReplicas || rec.GroupReplicas != n.cfg.Cluster.GroupReplicas {
			n.log.Warn("the cluster was formed with other replica counts; they stay", "ctrler_replicas", rec.CtrlerReplicas, "group_replicas", rec.GroupReplicas)
		}
	})
}

// learnCluster takes the identity of the cluster over from a member that knows it, if this
// node has none yet. While this node's own ctrler replica is forming a cluster, only members
// of that one are believed: a node of an older cluster may still be about.
func (n *Node) learnCluster() {
	if founding, sure := n.founding(); sure && n.id.known().ID == "" {
		for _, m := range n.list.Members() {
			if m.Cluster == "" || m.Node == n.id.self.ID || founding != "" && m.Cluster != founding {
				continue
			}
			k := clusterID{ID: m.Cluster, Name: n.cfg.Cluster.Name, Shards: m.Shards, Placement: m.Placement}
			if err := k.fits(n.cfg); err != nil {
				n.fail(err)
				return
			}
			if err := n.belong(k); err != nil {
				n.distrust(err)
			}
			break
		}
	}
	n.tell()
}

// founding returns the id of the cluster that this node is forming, "" if none. sure is
// false until the ctrler replica has opened, or failed to.
func (n *Node) founding() (id string, sure bool) {
	if c := n.ctrl.Load(); c != nil {
		return c.Founding(), true
	}
	return "", !n.cfg.Roles.Ctrler || n.ctrlFault.Load() != nil
}

// distrust deals with an error of belong. An identity in conflict ends the node. If only
// the disk did not take the cluster's name, that is logged, and tried again by the caller.
func (n *Node) distrust(err error) {
	if errors.Is(err, errIdentity) {
		n.fail(err)
		return
	}
	n.log.Error("the cluster's identity cannot be kept", "reason", err)
}

// belong makes this node a member of a cluster: on its disk first, then in gossip.
func (n *Node) belong(k clusterID) error {
	if err := n.id.belong(k); err != nil {
		return err
	}
	n.tell()
	return nil
}

// tell has gossip say what this node is now, if it says something else.
func (n *Node) tell() {
	id := n.id.known().ID
	formed := false
	if c := n.ctrl.Load(); c != nil {
		formed = c.Formed()
	}
	self := func(m membership.Member) bool {
		return m.Node == n.id.self.ID && (m.Cluster != id || m.Formed != formed)
	}
	if !slices.ContainsFunc(n.list.Members(), self) {
		return
	}
	if err := n.list.Update(func(m *membership.Member) { m.Cluster, m.Formed = id, formed }); err != nil {
		n.log.Error("gossip cannot tell what this node is", "reason", err)
	}
}

// ready returns nil once this node can serve clients, else why not.
func (n *Node) ready() error {
	if n.closing.Load() {
		return errors.New("this node is shutting down")
	}
	if n.id.known().ID == "" {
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

// anyLed says whether a group in the config has a leader that answers.
func (n *Node) anyLed() bool {
	t := n.peers.Table()
	for gid := range t.Config.Groups {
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
	if c := n.ctrl.Load(); c != nil {
		lines = append(lines, c.Waiting()...)
	} else if err := n.ctrlFault.Load(); err != nil {
		lines = append(lines, "the ctrler replica here "+state(*err))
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

// state says in words what has become of a replica that has a fault.
func state(fault error) string {
	if beyondRepair(fault) && !errors.Is(fault, errUnformed) {
		return damaged(fault) + ": rebuilding"
	}
	return fmt.Sprintf("is down: %v", fault)
}

// problems tells what this node finds wrong with itself, one line each.
func (n *Node) problems() (lines []string) {
	if err := n.ctrlFault.Load(); err != nil {
		lines = append(lines, fmt.Sprintf("ctrler replica on %s %s", n.cfg.Name, state(*err)))
	}
	for _, gid := range n.cfg.Roles.Groups {
		r := n.replicas[gid]
		if why := r.lost(); why != "" {
			lines = append(lines, fmt.Sprintf("replica of %s on %s %s: rebuilding", api.GroupName(gid), n.cfg.Name, why))
		} else if err := r.why(); err != nil {
			lines = append(lines, fmt.Sprintf("replica of %s on %s %s", api.GroupName(gid), n.cfg.Name, state(err)))
		}
		if g := r.running(); g != nil {
			lines = append(lines, g.Problems()...)
		}
	}
	if n.listed.Load() && n.id.known().ID == "" {
		lines = append(lines, fmt.Sprintf("%s waits for the cluster to form: %s", n.cfg.Name, n.waiting()))
	}
	if n.listed.Load() && n.id.known().ID != "" && n.list.Alone() { // the others see that it answers, and would call all well
		lines = append(lines, fmt.Sprintf("%s hears no other node by gossip, so it can call none: if they run, correct gossip.key or gossip.join there",
			n.cfg.Name))
	}
	if text := n.disk.problem(n.cfg.Name); text != "" {
		lines = append(lines, text)
	}
	return append(lines, n.upgrade.Problems()...)
}
