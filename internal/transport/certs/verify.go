package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Verify checks that a chain, leaf first, leads to one of the roots and allows the
// usage. It returns the path to the root that stays valid longest.
func Verify(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) ([]*x509.Certificate, error) {
	if len(chain) == 0 || roots == nil { // nil would mean the system's roots
		return nil, errors.New("no certificate, or no CA to verify it")
	}
	if err := CheckDates(chain[0]); err != nil {
		return nil, err
	}
	paths, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: Pool(chain[1:]...), KeyUsages: []x509.ExtKeyUsage{usage}})
	if err != nil {
		return nil, err
	}
	return slices.MaxFunc(paths, func(a, b []*x509.Certificate) int { return byExpiry(FirstToExpire(a), FirstToExpire(b)) }), nil
}

// StillTrusted says whether the chain of an open connection leads to one of the roots.
// The leaf may have expired since the handshake, because connections outlast renewals.
func StillTrusted(chain []*x509.Certificate, roots *x509.CertPool) bool {
	if len(chain) == 0 || roots == nil {
		return false
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: Pool(chain[1:]...), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	if time.Now().After(chain[0].NotAfter) {
		options.CurrentTime = chain[0].NotAfter
	}
	paths, _ := chain[0].Verify(options)
	expired := func(ca *x509.Certificate) bool { return CheckDates(ca) != nil }
	return slices.ContainsFunc(paths, func(path []*x509.Certificate) bool { return !slices.ContainsFunc(path[1:], expired) })
}

// FirstToExpire returns the certificate that limits the life of a chain.
func FirstToExpire(chain []*x509.Certificate) *x509.Certificate {
	return slices.MinFunc(chain, byExpiry)
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// CheckDates returns an error unless the certificate is valid now.
func CheckDates(c *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate of %q expired at %s: issue a new one", c.Subject.CommonName, c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate of %q is not valid before %s: check the clocks", c.Subject.CommonName, c.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// CheckName returns an error unless the certificate belongs to the node, or matches the peer names. Otherwise
// DNS names count only without a common name, because several nodes may share a host name.
func CheckName(c *x509.Certificate, node string, peerNames []string) error {
	owner := c.Subject.CommonName
	if node != "" && (owner == node || owner == "" && slices.Contains(c.DNSNames, node) || MatchesPeerNames(c, peerNames)) {
		return nil
	}
	return fmt.Errorf("the certificate belongs to %q, not to node %q: issue one for that name or, if only nodes have it, "+
		"list its DNS name in tls.peer_names on every node", owner, node)
}

// MatchesPeerNames says whether the certificate has one of some DNS names, which are in lower case.
// A wildcard among those stands for one label. A wildcard in the certificate matches only itself.
func MatchesPeerNames(c *x509.Certificate, peerNames []string) bool {
	return slices.ContainsFunc(c.DNSNames, func(name string) bool {
		name = strings.ToLower(name)
		label, domain, _ := strings.Cut(name, ".")
		return slices.Contains(peerNames, name) || label != "" && slices.Contains(peerNames, "*."+domain)
	})
}
