package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/membership"
	"shardkv/node/local/datadir"
	"shardkv/node/ops/events"
)

// watchEvery is how often a node looks at itself without being woken.
const watchEvery = time.Second

// watch keeps this node and gossip informed of each other until ctx ends. It learns the
// cluster's identity from the members, wakes those who wait for news of them, and has
// gossip tell what this node has become.
func (n *Node) watch(ctx context.Context) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	watcher := events.NewWatcher(n.events, n.dir.Node())
	var warnedAlone sync.Once
	var removedAt time.Time
	wasMember := false
	for {
		n.learnCluster()
		watcher.Observe(n.peers.Table(), n.trans.Version())
		n.warnOfCounts()
		if text := n.formedAlone(); text != "" {
			warnedAlone.Do(func() { n.log.Warn(text) })
		}
		current := n.registryIsCurrent()
		switch {
		case !n.peers.Removed():
			wasMember = wasMember || current
		case !n.finishesDrain():
			n.endRemoved(wasMember)
			return
		case removedAt.IsZero():
			removedAt = time.Now()
			n.log.Warn("this node was removed from the cluster: it begins afresh if its groups are complete on other hosts")
		case time.Since(removedAt) > finishDrainWithin:
			n.fail(errRemoved) // The directory is not marked, so the next start tries again.
			return
		}
		n.list.Ready(n.ready() == nil)
		select {
		case <-ctx.Done():
			return
		case err := <-n.list.Conflict():
			n.fail(fmt.Errorf("%w: %w", datadir.ErrConflict, err))
		case err := <-n.http.Failed():
			n.fail(err)
		case <-n.list.Changed():
			n.peers.Wake()
		case <-n.peers.Seen():
			n.replicas.Wake()
		case <-tick.C:
		}
		wake.Poke(n.world)
	}
}

// learnCluster takes the identity of the cluster over from a member that knows it, if this
// node has none yet. While this node's own ctrler replica is forming a cluster, only members
// of that one are believed: a node of an older cluster may still be about.
func (n *Node) learnCluster() {
	if founding, sure := n.founding(); sure && n.dir.Cluster().ID == "" {
		for _, m := range n.list.Members() {
			if m.Cluster == "" || m.Node == n.dir.Node() || founding != "" && m.Cluster != founding {
				continue
			}
			n.adopt(datadir.Cluster{ID: m.Cluster, Name: n.cfg.Cluster.Name, Shards: m.Shards, Placement: m.Placement})
			break
		}
	}
	n.tell()
}

// founding returns the id of the cluster that this node is forming, "" if none. sure is
// false until the ctrler replica has opened, or failed to.
func (n *Node) founding() (id string, sure bool) {
	if c := n.replicas.Ctrler(); c != nil {
		return c.Founding(), true
	}
	return "", !n.replicas.Holds(0) || n.replicas.Fault(0) != nil
}

// adopt makes this node a member of a cluster: on disk first, then in gossip. A
// conflict ends the node; after a disk error the caller's next round tries again.
func (n *Node) adopt(k datadir.Cluster) {
	err := k.Check(n.cfg)
	if err == nil {
		err = n.dir.SetCluster(k)
	}
	switch {
	case err == nil:
		n.tell()
	case errors.Is(err, datadir.ErrConflict):
		n.fail(err)
	default:
		n.log.Error("the cluster's identity cannot be kept", "reason", err)
	}
}

// tell has gossip say what this node is now, if it says something else.
func (n *Node) tell() {
	id := n.dir.Cluster().ID
	formed := false
	if c := n.replicas.Ctrler(); c != nil {
		formed = c.Formed()
	}
	roles := n.replicas.Roles()
	if id == "" {
		_, roles.Ctrler = n.candidates()
	}
	self := func(m membership.Member) bool {
		return m.Node == n.dir.Node() && (m.Cluster != id || m.Formed != formed || m.Ctrler != roles.Ctrler || !slices.Equal(m.Groups, roles.Groups))
	}
	if !slices.ContainsFunc(n.list.Members(), self) {
		return
	}
	edit := func(m *membership.Member) {
		m.Cluster, m.Formed, m.Ctrler, m.Groups = id, formed, roles.Ctrler, roles.Groups
	}
	if err := n.list.Update(edit); err != nil {
		n.log.Error("gossip cannot tell what this node is", "reason", err)
	}
}
