package security

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"shardkv/internal/transport/certs"
	"shardkv/node/config"
	"shardkv/node/local/hostnet"
)

// A certificate that a node issues to itself stays in memory, so each start makes a new one.
const (
	ownLifetime = 90 * 24 * time.Hour
	renewAfter  = ownLifetime / 3 * 2
)

// issue returns a copy of the credentials with a new certificate from the CA.
func (c Credentials) issue(ca tls.Certificate) (*Credentials, error) {
	pair, err := certs.Issue(ca, c.cfg.Name, ownHosts(c.cfg), time.Now().Add(ownLifetime))
	if err != nil {
		return nil, fmt.Errorf("tls.ca: %s: %w", c.cfg.TLS.CA, err)
	}
	c.issuer = &ca
	c.Peer.Certificate = pair
	c.chain = []*x509.Certificate{pair.Leaf, ca.Leaf}
	if err := c.verify(); err != nil {
		return nil, fmt.Errorf("tls.ca: %s: %w", c.cfg.TLS.CA, err)
	}
	return &c, nil
}

// renewalDue says whether the node's own certificate is old, is not valid yet because the clock
// was set back, or lacks a name that did not resolve when it was issued.
func (c *Credentials) renewalDue() bool {
	if c.issuer == nil || certs.CheckDates(c.issuer.Leaf) != nil { // Expiry reports the end of the CA.
		return false
	}
	leaf := c.chain[0]
	age := time.Since(leaf.NotBefore)
	missing := func(host string) bool { return leaf.VerifyHostname(host) != nil }
	return age < 0 || age > renewAfter || slices.ContainsFunc(ownHosts(c.cfg), missing)
}

// ownHosts returns the names and IP addresses that the node's own certificate covers.
func ownHosts(c config.Config) []string {
	hosts := append([]string{c.Name, "localhost", "127.0.0.1", "::1"}, c.TLSHosts...)
	for _, a := range []config.Addresses{c.Listen, c.Advertise} {
		for _, addr := range []string{a.Client, a.Peer, a.Gossip, a.HTTP, a.Sentinel} {
			hosts = append(hosts, hostnet.HostOf(addr))
		}
	}
	hosts = append(hosts, hostnet.OwnSeeds(c.Gossip.Join, hosts)...)
	for i, host := range hosts {
		hosts[i] = strings.TrimSuffix(host, ".")
	}
	hosts = slices.DeleteFunc(hosts, func(host string) bool { return !certs.ValidHost(host) || net.ParseIP(host).IsUnspecified() })
	slices.Sort(hosts)
	return slices.Compact(hosts)
}
