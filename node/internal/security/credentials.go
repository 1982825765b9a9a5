// Package security loads the certificate files that a configuration names, and
// finds what an operator should be warned of: expiry and unprotected ports.
package security

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"shardkv/internal/certs"
	"shardkv/internal/transport"
	"shardkv/node/config"
)

// expiryNotice is how long before its end a certificate is warned of.
const expiryNotice = 14 * 24 * time.Hour

var modes = map[string]transport.TLSMode{
	config.PeerAccept: transport.TLSAccept, config.PeerPrefer: transport.TLSPrefer, config.PeerRequire: transport.TLSRequire,
}

// Credentials are a node's certificate and what it trusts. They are immutable.
type Credentials struct {
	Peer transport.TLS

	node  string
	chain []*x509.Certificate // leaf first, up to the root if peers verify it; nil without TLS
}

// Load reads the files, and refuses a certificate that peers or clients would
// refuse. An error begins with the key at fault.
func Load(node string, files config.TLS) (*Credentials, error) {
	c := &Credentials{node: node, Peer: transport.TLS{Mode: modes[files.Peer]}}
	if !files.Enabled() {
		return c, nil
	}
	var err error
	if files.CA != "" {
		if c.Peer.Roots, err = certs.ReadPool(files.CA); err != nil {
			return nil, fmt.Errorf("tls.ca: %w", err)
		}
	}
	if c.chain, err = certs.Read(files.Cert); err != nil {
		return nil, fmt.Errorf("tls.cert: %w", err)
	}
	if c.Peer.Certificate, err = certs.WithKey(c.chain, files.Key); err != nil {
		return nil, fmt.Errorf("tls.key: %w", err)
	}
	if err := c.verify(); err != nil {
		return nil, fmt.Errorf("tls.cert: %s: %w", files.Cert, err)
	}
	return c, nil
}

func (c *Credentials) verify() (err error) {
	if err := certs.CheckDates(c.chain[0]); err != nil || c.Peer.Mode == transport.TLSOff {
		return err
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if c.chain, err = certs.Verify(c.chain, c.Peer.Roots, usage); err != nil {
			return fmt.Errorf("%w: want one signed by tls.ca, for both server and client use", err)
		}
	}
	return certs.CheckName(c.chain[0], c.node)
}

// NotAfter returns when the certificate or its CA ends; zero without TLS.
func (c *Credentials) NotAfter() time.Time {
	if len(c.chain) == 0 {
		return time.Time{}
	}
	return certs.FirstToExpire(c.chain).NotAfter
}

// Expiry returns a warning if the certificate or its CA ends within 14 days.
func (c *Credentials) Expiry(now time.Time) []string {
	if c.chain == nil {
		return nil
	}
	first := certs.FirstToExpire(c.chain)
	if first.NotAfter.Sub(now) > expiryNotice {
		return nil
	}
	what, verb, remedy := "TLS certificate", "expires", "renew it with `shardkv tls issue`"
	if len(c.chain) > 1 && certs.FirstToExpire(c.chain[1:]).NotAfter.Equal(first.NotAfter) {
		what, remedy = "CA certificate", "rotate the CA"
	}
	if now.After(first.NotAfter) {
		verb = "expired"
	}
	return []string{fmt.Sprintf("the %s of %s %s at %s: %s and send the node SIGHUP", what, c.node, verb, first.NotAfter.Format(time.RFC3339), remedy)}
}

// ServerConfig returns the TLS settings of the Redis or HTTP port, or nil if it is
// not enabled. Each handshake takes the current certificate.
func ServerConfig(enabled bool, current func() *Credentials) *tls.Config {
	if !enabled {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, DynamicRecordSizingDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &current().Peer.Certificate, nil },
	}
}
