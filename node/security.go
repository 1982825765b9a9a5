package node

import (
	"time"

	"shardkv/internal/base/wake"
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

// renewedCredentials are those of files that have changed on disk, and the ones that they replace.
type renewedCredentials struct{ old, next *security.Credentials }

// watchCredentials looks for changed certificate files until the node closes. Close does not
// wait for it, because a read from a network file system can hang.
func (n *Node) watchCredentials(renewals chan<- renewedCredentials) {
	for wake.Sleep(n.ctx, security.RenewalInterval) {
		old := n.credentials.Load()
		next, err := n.renewal.Check(old)
		if err != nil {
			n.log.Error("the changed certificate files cannot be used: the old ones are kept", "reason", err)
		}
		if next == nil {
			continue
		}
		select {
		case renewals <- renewedCredentials{old, next}:
		case <-n.ctx.Done():
		}
	}
}

// renewCredentials takes them over, unless a reload has come first. It must not run beside one.
func (n *Node) renewCredentials(r renewedCredentials) {
	if n.credentials.Load() == r.old {
		n.useCredentials(r.next)
		n.log.Info("certificate files reloaded", "expires", r.next.NotAfter())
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
