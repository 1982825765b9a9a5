package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"regexp"
	"time"
)

// backdate lets a host whose clock is behind accept a new certificate.
const backdate = time.Hour

var dnsName = regexp.MustCompile(`^(\*\.)?\w[\w-]{0,62}(\.\w[\w-]{0,62})*$`)

// ValidHost says whether a certificate can cover host.
func ValidHost(host string) bool {
	return net.ParseIP(host) != nil || len(host) <= 253 && dnsName.MatchString(host)
}

// NewAuthority makes a self-signed certificate authority.
func NewAuthority(notAfter time.Time) (tls.Certificate, error) {
	return create(&x509.Certificate{
		// The suffix tells the old authority from the new one during a rotation.
		Subject:  pkix.Name{CommonName: "shardkv CA " + rand.Text()[:8]},
		NotAfter: notAfter, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA: true, MaxPathLenZero: true,
	}, tls.Certificate{})
}

// Issue makes the certificate of a node that clients reach at hosts, which are
// names or IP addresses. It expires no later than the authority.
func Issue(ca tls.Certificate, node string, hosts []string, notAfter time.Time) (tls.Certificate, error) {
	if !ca.Leaf.IsCA {
		return tls.Certificate{}, errors.New("the signing certificate is not that of a CA")
	}
	if err := CheckDates(ca.Leaf); err != nil {
		return tls.Certificate{}, err
	}
	if notAfter.After(ca.Leaf.NotAfter) {
		notAfter = ca.Leaf.NotAfter
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: node}, NotAfter: notAfter, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return create(template, ca)
}

// create makes a key and its certificate, which is self-signed if signer is zero.
func create(template *x509.Certificate, signer tls.Certificate) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template.NotBefore, template.BasicConstraintsValid = time.Now().Add(-backdate), true
	if signer.Leaf == nil {
		signer = tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
