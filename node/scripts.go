package node

import (
	"context"

	"shardkv/node/internal/script"
)

func (n *Node) openScripts(context.Context) error {
	n.scripts = script.NewCache(n.trans, func() (ids []string) {
		for id, peer := range n.peers.Table().Nodes {
			if id != n.dir.Node() && (peer.Alive || peer.Answers) {
				ids = append(ids, id)
			}
		}
		return ids
	}, n.trans.Version)
	return nil
}
