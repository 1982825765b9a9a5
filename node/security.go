package node

import (
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/node/access/security"
	"shardkv/node/config"
)

// CheckSecurity judges the slips of a configuration, and reads its certificate files. It returns why a
// node could not start with them, or warnings about the certificate and unprotected ports.
func CheckSecurity(c config.Config) (warnings []string, err error) {
	if err := c.CheckSlips(); err != nil {
		return nil, err
	}
	creds, err := security.Load(c)
	if err != nil {
		return nil, err
	}
	return slices.Concat(creds.Expiry(time.Now()), creds.Uncovered(), security.Exposure(c)), nil
}

// withOpenPorts returns a reloaded configuration with the name and ports that the node keeps until a restart.
func (n *Node) withOpenPorts(c config.Config) config.Config {
	c.Name = n.cfg.Name
	c.Listen = n.cfg.Listen
	c.Advertise = n.cfg.Advertise
	c.TLS.Client = n.cfg.TLS.Client
	c.TLS.HTTP = n.cfg.TLS.HTTP
	return c
}

func (n *Node) securityWarnings() []string {
	running := n.withOpenPorts(n.reloaded.Load().applied)
	return slices.Concat(n.renewal.Warnings(n.cfg.Name), n.credentials.Load().Uncovered(), security.OpenPorts(running), n.storedUsers.FileWarnings())
}

// renewedCredentials are newly issued or read credentials, and the ones that they replace.
type renewedCredentials struct{ old, next *security.Credentials }

// watchCredentials looks for a new certificate until the node closes. Close does not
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
		event := "certificate files reloaded"
		if n.reloaded.Load().applied.TLS.CAKey != "" {
			event = "certificate renewed"
		}
		n.log.Info(event, "expires", r.next.NotAfter())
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
