//go:build e2e

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/transport/certs"
)

func TestTLSFilesAreReadWithoutASignal(t *testing.T) {
	skipIfShort(t)
	c, n := secureNode(t)
	must(t, certs.Write(c.Root, n.Name, issueFor(t, c, "b", n.Host, certtest.Year)))
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && !strings.Contains(strings.Join(s.Warnings, "\n"), "keeps its old certificate") {
			err = fmt.Errorf("another node's certificate draws the warnings %q", s.Warnings)
		}
		return err
	}))

	renewed := issueFor(t, c, n.Name, n.Host, 72*time.Hour)
	must(t, certs.Write(c.Root, n.Name, renewed))
	must(t, harness.Await(time.Minute, func(context.Context) error {
		conn, err := harness.Dial(n.Client, cliBound)
		if err != nil {
			return err
		}
		defer conn.Close()
		if !conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Equal(renewed.Leaf) {
			return errors.New("the old certificate is served")
		}
		return nil
	}))
	expectCLI(t, n, 0, "OK", "set", "k", "v")
}
