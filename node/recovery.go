package node

import (
	"context"
	"errors"

	"shardkv/node/internal/ops/recovery"
)

func (n *Node) openRecovery(context.Context) error {
	n.recovery = &recovery.Service{Dir: n.dir, Net: n.trans, Peers: n.peers, Replicas: n.replicas, Log: n.log}
	n.recovery.Start()
	return nil
}

// learnRecoveries is called by the transport, which opens before what must be fenced.
func (n *Node) learnRecoveries(encoded string) error {
	if !n.listed.Load() {
		return errors.New("this node is starting")
	}
	return n.dir.Recoveries.Merge(encoded)
}
