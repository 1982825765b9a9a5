package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"shardkv/internal/base/textfile"
)

const (
	// AuthorityName is the name under which a directory holds its CA.
	AuthorityName = "ca"

	maxFile = 1 << 20 // bytes of a PEM file
)

// Paths returns where dir holds the certificate and the key of name.
func Paths(dir, name string) (cert, key string) {
	return filepath.Join(dir, name+".pem"), filepath.Join(dir, name+"-key.pem")
}

// Write stores a certificate and its key at Paths, replacing what is there.
// Only the owner can read the key.
func Write(dir, name string, c tls.Certificate) error {
	certPEM, keyPEM, err := Encode(c)
	if err != nil {
		return err
	}
	cert, key := Paths(dir, name)
	if err := writePEM(key, keyPEM, 0o600); err != nil {
		return err
	}
	return writePEM(cert, certPEM, 0o644)
}

// Encode returns a certificate and its key in PEM.
func Encode(c tls.Certificate) (cert, key []byte, err error) {
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		return nil, nil, err
	}
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw})
	key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return cert, key, nil
}

// writePEM renames a new file into place, so that it never inherits a wider mode.
func writePEM(path string, text []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".pem-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(text)
	if err := errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// Read returns the certificates of a PEM file, at least one.
func Read(path string) ([]*x509.Certificate, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, cert)
	}
	switch {
	case len(all) < bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----")): // pem.Decode skips a damaged block
		return nil, fmt.Errorf("%s holds a truncated or damaged certificate: copy the file again", path)
	case len(all) == 0:
		return nil, fmt.Errorf("%s holds no certificate in PEM format", path)
	}
	return all, nil
}

// ReadPool returns the certificates of a PEM file as trusted roots.
func ReadPool(path string) (*x509.CertPool, error) {
	all, err := Read(path)
	return Pool(all...), err
}

// Pool returns a pool of the certificates.
func Pool(all ...*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range all {
		pool.AddCert(cert)
	}
	return pool
}

// WithKey pairs a chain, leaf first, with the leaf's private key in a PEM file.
func WithKey(chain []*x509.Certificate, path string) (tls.Certificate, error) {
	key, err := readFile(path)
	if err != nil {
		return tls.Certificate{}, err
	}
	var text []byte
	for _, cert := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	pair, err := tls.X509KeyPair(text, key)
	if err != nil {
		return pair, fmt.Errorf("%s is not the key of the certificate: %w", path, err)
	}
	return pair, nil
}

// ReadAuthority returns the CA of a directory.
func ReadAuthority(dir string) (tls.Certificate, error) {
	return ReadAuthorityFiles(Paths(dir, AuthorityName))
}

// ReadAuthorityFiles returns a CA. During a rotation its file holds several
// certificates; the one that fits the key is taken.
func ReadAuthorityFiles(cert, key string) (ca tls.Certificate, err error) {
	all, err := Read(cert)
	for i := range all {
		if ca, err = WithKey(all[i:i+1], key); err == nil {
			break
		}
	}
	return ca, err
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s is larger than %d MiB: not a PEM file", path, maxFile>>20)
	}
	return textfile.Normalize(text), err
}
