// Package security loads or issues the certificate of a node, and
// finds what an operator should be warned of: expiry and unprotected ports.
package security

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/transport/certs"
	"shardkv/node/config"
	"shardkv/node/local/hostnet"
)

// maxNotice is the longest time before its end that a certificate is warned of.
const maxNotice = 14 * 24 * time.Hour

var modes = map[string]transport.TLSMode{
	config.PeerAccept: transport.TLSAccept, config.PeerPrefer: transport.TLSPrefer, config.PeerRequire: transport.TLSRequire,
}

// Credentials are a node's certificate and what it trusts. They are immutable.
type Credentials struct {
	Peer transport.TLS

	cfg    config.Config
	issuer *tls.Certificate    // the CA, if the node issues its own certificate
	sum    digest              // of the files, taken before they were read
	chain  []*x509.Certificate // leaf first, up to the root if peers verify it; nil without TLS
}

// Load reads the files, and refuses a certificate that peers or clients would
// refuse. An error begins with the key at fault.
func Load(cfg config.Config) (*Credentials, error) {
	files := cfg.TLS
	c := &Credentials{cfg: cfg, Peer: transport.TLS{Mode: modes[files.Peer], PeerNames: cfg.TLSPeerNames}}
	if !files.Enabled() {
		return c, nil
	}
	c.sum = digestOf(files)
	var err error
	if files.CA != "" {
		if c.Peer.Roots, err = certs.ReadPool(files.CA); err != nil {
			return nil, fmt.Errorf("tls.ca: %w", err)
		}
	}
	if files.CAKey != "" {
		ca, err := certs.ReadAuthorityFiles(files.CA, files.CAKey)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("tls.ca_key: %w: want a full path, or one from the configuration file's folder", err)
		}
		if err != nil {
			return nil, fmt.Errorf("tls.ca_key: %w: want the key of tls.ca, %s", err, files.CA)
		}
		return c.issue(ca)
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
	return certs.CheckName(c.chain[0], c.cfg.Name, c.Peer.PeerNames)
}

// NotAfter returns when the certificate or its CA ends; zero without TLS.
func (c *Credentials) NotAfter() time.Time {
	if len(c.chain) == 0 {
		return time.Time{}
	}
	return certs.FirstToExpire(c.chain).NotAfter
}

// noticeAt returns when a certificate is overdue for renewal. Automatic issuers
// renew with a third of the lifetime left, so the notice is a quarter.
func noticeAt(c *x509.Certificate) time.Time {
	return c.NotAfter.Add(-min(maxNotice, c.NotAfter.Sub(c.NotBefore)/4))
}

// NoticeAt returns when Expiry begins to warn; zero without TLS.
func (c *Credentials) NoticeAt() (first time.Time) {
	for _, cert := range c.chain {
		if at := noticeAt(cert); first.IsZero() || at.Before(first) {
			first = at
		}
	}
	return first
}

// Expiry returns a warning if the certificate or its CA is near its end.
func (c *Credentials) Expiry(now time.Time) []string {
	due := slices.DeleteFunc(slices.Clone(c.chain), func(cert *x509.Certificate) bool { return now.Before(noticeAt(cert)) })
	if len(due) == 0 {
		return nil
	}
	first := certs.FirstToExpire(due)
	what, verb, remedy := "TLS certificate", "expires", "renew it with `shardkv tls issue`"
	if slices.ContainsFunc(c.chain[1:], func(ca *x509.Certificate) bool { return ca.NotAfter.Equal(first.NotAfter) }) {
		what, remedy = "CA certificate", "rotate the CA"
	}
	if now.After(first.NotAfter) {
		verb = "expired"
	}
	return []string{fmt.Sprintf("the %s of %s %s at %s: %s", what, c.cfg.Name, verb, first.NotAfter.Format(time.RFC3339), remedy)}
}

// Uncovered returns a warning for each address that clients are sent to over TLS, and that the certificate lacks.
func (c *Credentials) Uncovered() (warnings []string) {
	for _, p := range []struct {
		secure bool
		addr   string
	}{{c.cfg.TLS.Client, c.cfg.Advertise.Client}, {c.cfg.TLS.Client, c.cfg.Advertise.Sentinel}, {c.cfg.TLS.HTTP, c.cfg.Advertise.HTTP}} {
		host := hostnet.HostOf(p.addr)
		if p.secure && host != "" && c.chain[0].VerifyHostname(host) != nil {
			warnings = append(warnings, fmt.Sprintf("the TLS certificate of %s lacks its advertised address %s, so clients that are sent there fail: issue it with --host %[2]s, or change [advertise]", c.cfg.Name, host))
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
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
