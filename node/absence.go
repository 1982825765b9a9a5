package node

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/local/absence"
	"shardkv/node/peers/topology"
)

// maxWitnesses is how many nodes are asked at once whether they have gone on without this one.
const maxWitnesses = 8

func (n *Node) openAbsence(context.Context) error {
	n.absence = absence.New(absence.Config{
		Net: n.trans, Heard: n.trans.Heard, Others: n.witnesses, Alone: n.votesAloneEverywhere, Replaced: n.closeOutdated,
		Ping: func(ctx context.Context, node string) error {
			_, err := n.peers.Vitals(ctx, node)
			return err
		},
	})
	return nil
}

// maySend is router.Config.MaySend. While this node is absent, no client can use a group elsewhere
// that has no other voter.
func (n *Node) maySend(gid shard.GID) bool { return n.absence.Present() || n.votesAlone(gid) }

func (n *Node) votesAlone(gid shard.GID) bool {
	self := n.dir.Node()
	otherVoter := func(s consensus.Server) bool { return s.Voter && shard.NodeOf(s.ID) != self }
	return slices.ContainsFunc(n.peers.Table().Holders[gid], func(h topology.Held) bool {
		return h.Node == self && len(h.Servers) > 0 && !slices.ContainsFunc(h.Servers, otherVoter)
	})
}

func (n *Node) votesAloneEverywhere() bool {
	gids := n.peers.Config().GIDs()
	return len(gids) > 0 && !slices.ContainsFunc(gids, func(gid shard.GID) bool { return !n.votesAlone(gid) })
}

// witnesses returns some other nodes. The order of the map varies the choice.
func (n *Node) witnesses() (ids []string) {
	for id := range n.peers.Table().Nodes {
		if id != n.dir.Node() && len(ids) < maxWitnesses {
			ids = append(ids, id)
		}
	}
	return ids
}

func (n *Node) closeOutdated(before time.Time) {
	if closed := n.redis.CloseOlder(before); closed > 0 {
		n.log.Warn("this node was paused or cut off, and has closed the connections whose clients may have gone elsewhere", "connections", closed)
	}
}
