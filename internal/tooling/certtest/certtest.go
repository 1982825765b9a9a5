// Package certtest makes certificates for tests.
package certtest

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"shardkv/internal/transport/certs"
)

// Lifetimes of certificates.
const (
	Year    = 365 * 24 * time.Hour
	Expired = -time.Minute
)

// CA is an authority with its files in a temporary directory.
type CA struct {
	Dir, File string
	Roots     *x509.CertPool

	t    testing.TB
	pair tls.Certificate
}

// New makes an authority that is valid for a year.
func New(t testing.TB) *CA {
	t.Helper()
	ca := &CA{t: t, Dir: t.TempDir()}
	pair, err := certs.NewAuthority(time.Now().Add(Year))
	ca.must(err)
	ca.must(certs.Write(ca.Dir, certs.AuthorityName, pair))
	ca.pair, ca.Roots = pair, certs.Pool(pair.Leaf)
	ca.File, _ = certs.Paths(ca.Dir, certs.AuthorityName)
	return ca
}

// Issue makes a certificate for a node on 127.0.0.1, and writes it to Dir too.
func (ca *CA) Issue(node string, life time.Duration) tls.Certificate {
	ca.t.Helper()
	pair, err := certs.Issue(ca.pair, node, []string{"127.0.0.1"}, time.Now().Add(life))
	ca.must(err)
	ca.must(certs.Write(ca.Dir, node, pair))
	return pair
}

func (ca *CA) must(err error) {
	ca.t.Helper()
	if err != nil {
		ca.t.Fatal(err)
	}
}
