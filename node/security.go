package node

import (
	"time"

	"shardkv/node/config"
	"shardkv/node/internal/local/security"
)

// CheckSecurity reads the certificate files of a configuration. It returns why a
// node could not start with them, or warnings of expiry and of unprotected ports.
func CheckSecurity(c config.Config) (warnings []string, err error) {
	creds, err := security.Load(c.Name, c.TLS)
	if err != nil {
		return nil, err
	}
	return append(creds.Expiry(time.Now()), security.Exposure(c)...), nil
}

// renewCredentials takes over certificate files that have changed on disk. It must not run beside a reload.
func (n *Node) renewCredentials() {
	creds, err := n.renewal.Check(n.credentials.Load())
	if err != nil {
		n.log.Error("the changed certificate files cannot be used: the old ones are kept", "reason", err)
	}
	if creds != nil {
		n.useCredentials(creds)
		n.log.Info("certificate files reloaded", "expires", creds.NotAfter())
	}
}

func (n *Node) useCredentials(creds *security.Credentials) {
	n.credentials.Store(creds)
	n.trans.SetTLS(creds.Peer)
}

// certifiedName returns the name that the certificate of a node id must bear, or
// "" if the id is unknown. The ctrler's record outranks what gossip claims.
func (n *Node) certifiedName(node string) string {
	if !n.listed.Load() {
		return ""
	}
	if name := n.peers.Registry().Names[node]; name != "" {
		return name
	}
	for _, m := range n.members() {
		if m.Node == node {
			return m.Name
		}
	}
	return ""
}

func acceptKeys(g config.Gossip) (keys [][]byte) {
	for _, key := range g.AcceptKeys {
		keys = append(keys, []byte(key))
	}
	return keys
}
