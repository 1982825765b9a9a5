package transport

import (
	"errors"
	"fmt"
	"net"

	"shardkv/internal/version"
)

// learn takes over the recoveries that a peer knows of.
func (t *Transport) learn(remote Identity) error {
	switch self := t.config.Identity(); {
	case remote.Recoveries == "" || remote.Recoveries == self.Recoveries:
		return nil
	case self.Cluster == "" || remote.Cluster == "" || t.config.Learn == nil:
		return fmt.Errorf("node %s or %s has not joined the cluster yet", self.Node, remote.Node)
	}
	return t.config.Learn(remote.Recoveries)
}

// Disconnect closes every connection. A node that learns of a recovery calls it,
// and keeps Config.Identity waiting until that shows the recovery. So the two ends
// of a connection always know of the same recoveries.
func (t *Transport) Disconnect() {
	t.fence.mu.Lock()
	defer t.fence.mu.Unlock()
	t.fence.closeAll()
}

// establish admits a connection whose handshake agreed on a version and on recoveries.
func (t *Transport) establish(conn net.Conn, v version.Cluster, recoveries string, remote nodeAddr) (net.Conn, error) {
	named, err := t.admit(conn, v, remote)
	if err == nil && recoveries != t.config.Identity().Recoveries { // After admit, so that no Disconnect is missed.
		named.Close()
		return nil, errors.New("a Raft group was recovered during the handshake")
	}
	return named, err
}
