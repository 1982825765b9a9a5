package security

import (
	"crypto/sha256"
	"fmt"
	"os"
	"sync"
	"time"

	"shardkv/node/config"
)

// RenewalInterval is how often a node calls Renewal.Check.
const RenewalInterval = 10 * time.Second

// digest has the checksums of the CA, the certificate and their keys. It compares contents, because
// Kubernetes renews a secret by swapping a link, which keeps no useful modification time.
type digest [4][sha256.Size]byte

func digestOf(files config.TLS) (d digest) {
	for i, path := range []string{files.CA, files.CAKey, files.Cert, files.Key} {
		content, _ := os.ReadFile(path) // Load reports a file that cannot be read.
		d[i] = sha256.Sum256(content)
	}
	return d
}

// Renewal notices certificate files that were replaced on disk. The zero value is ready.
type Renewal struct {
	mu      sync.Mutex
	seen    digest // at the last Check
	failure error  // why those files cannot be used
}

// Check returns new credentials if there are any. The node's own certificate is
// renewed with the CA in memory, and so even while the files cannot be used.
func (r *Renewal) Check(current *Credentials) (*Credentials, error) {
	next, err := r.checkFiles(current)
	if next == nil && err == nil && current.renewalDue() {
		return current.issue(*current.issuer)
	}
	return next, err
}

// checkFiles returns new credentials if the files of the current ones have changed, and have then stayed the
// same since the last call: they are written one by one. It returns an error only once for the same files.
func (r *Renewal) checkFiles(current *Credentials) (*Credentials, error) {
	if !current.cfg.TLS.Enabled() {
		r.record(digest{}, nil)
		return nil, nil
	}
	sum := digestOf(current.cfg.TLS)
	seen, reported := r.last()
	if sum == current.sum || sum != seen {
		r.record(sum, nil)
		return nil, nil
	}
	// Files that have failed are tried again, since a certificate may not have been valid yet.
	next, err := Load(current.cfg)
	r.record(sum, err)
	switch {
	case err != nil && reported == nil:
		return nil, err
	case err != nil, next.sum != sum:
		return nil, nil
	}
	return next, nil
}

func (r *Renewal) last() (seen digest, failure error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen, r.failure
}

func (r *Renewal) record(seen digest, failure error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen = seen
	r.failure = failure
}

// Warnings tells of changed files that cannot be used.
func (r *Renewal) Warnings(node string) []string {
	_, failure := r.last()
	if failure == nil {
		return nil
	}
	return []string{fmt.Sprintf("%s keeps its old certificate, since the changed files cannot be used: correct them before you restart it (%v)", node, failure)}
}
