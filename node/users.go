package node

import (
	"context"

	"shardkv/node/access/security"
	"shardkv/node/access/users"
	"shardkv/node/api"
	"shardkv/node/local/datadir"
	"shardkv/node/peers"
)

func (n *Node) openUsers(context.Context) error {
	n.storedUsers = users.New(users.Config{
		Name: n.cfg.Name, ID: n.dir.Node(), Path: n.dir.Path(datadir.UsersFile), Table: n.users, Ctrler: usersCtrler{n.peers},
		Network: n.trans, Peers: n.livePeers, Version: n.trans.Version, Log: n.log,
		Changed: func() {
			if n.started.Load() {
				n.redis.CloseRevoked()
			}
		},
	})
	return nil
}

// usersCtrler is the users.Ctrler of a node.
type usersCtrler struct{ *peers.Peers }

func (c usersCtrler) UsersID() uint64 { return c.Registry().UsersID }

func (c usersCtrler) Removed(node string) bool { return c.Registry().Hosts.Removed[node] }

func (c usersCtrler) Answers() bool {
	t := c.Table()
	return t.Nodes[t.Leaders[0]].Answers
}

func (n *Node) userWarnings(members []api.Member) []string {
	var open []string
	for _, m := range members {
		if m.HasPassword != nil && !*m.HasPassword {
			open = append(open, m.Node)
		}
	}
	return n.storedUsers.Warnings(open, security.HowUsersChange(n.reloaded.Load().applied))
}
