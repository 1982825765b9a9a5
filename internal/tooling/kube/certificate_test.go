//go:build kube && linux

package kube

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/transport/certs"
)

// TestOwnSecrets runs the chart with a secret of passwords, and with one such as cert-manager writes.
func TestOwnSecrets(t *testing.T) {
	e := start(t, options{machines: 3})
	ca := certtest.New(t)
	authority, err := certs.ReadAuthorityFiles(certs.Paths(ca.Dir, certs.AuthorityName))
	must(t, err)
	read := func(path string) string {
		text, err := os.ReadFile(path)
		must(t, err)
		return string(text)
	}
	issue := func(life time.Duration) (*x509.Certificate, map[string]string) {
		pair, err := certs.Issue(authority, "", []string{"*.shardkv-peers.default.svc.cluster.local", "shardkv"}, time.Now().Add(life))
		must(t, err)
		dir := t.TempDir()
		must(t, certs.Write(dir, "tls", pair))
		cert, key := certs.Paths(dir, "tls")
		return pair.Leaf, map[string]string{"ca.crt": read(ca.File), "tls.crt": read(cert), "tls.key": read(key)}
	}
	a := access{service: "shardkv", user: "app", password: "of-app", ca: read(ca.File)}
	var ws *writers
	step(t, "install", func() {
		e.run(t, "kubectl", "create", "secret", "generic", "logins", "--from-literal=admin-password=of-admin",
			"--from-literal=app-password=of-app", "--from-literal=gossip-key=MDEyMzQ1Njc4OWFiY2RlZg==")
		create := []string{"kubectl", "create", "secret", "generic", "company", "--type=kubernetes.io/tls"}
		_, files := issue(30 * 24 * time.Hour)
		for name, text := range files {
			create = append(create, "--from-literal="+name+"="+text)
		}
		e.run(t, create...)
		e.run(t, "helm", "install", "shardkv", chart, quickValues, "--set=existingSecret=logins,tls.existingSecret=company", "--wait")
		e.run(t, inPod("shardkv-0", "set", "greeting", "hello")...)
		if status := e.awaitSettled(t, 3); len(status.Warnings) > 0 {
			t.Errorf("warnings: %q", status.Warnings)
		}
		ws = e.startWriters(t, a)
		e.awaitPoint(t, "/data/points")
	})
	step(t, "a renewed certificate", func() {
		before := e.containers(t, nodePods)
		want, files := issue(90 * 24 * time.Hour)
		e.patchSecret(t, "company", files)
		for _, address := range e.podAddresses(t) {
			await(t, "the new certificate at "+address, func() error {
				plain, err := e.dial(t.Context(), "tcp", address+":7379")
				must(t, err)
				conn := tls.Client(plain, &tls.Config{ServerName: a.service, RootCAs: ca.Roots})
				defer conn.Close()
				must(t, conn.Handshake())
				if got := conn.ConnectionState().PeerCertificates[0]; !got.Equal(want) {
					return fmt.Errorf("it shows one that ends at %v", got.NotAfter)
				}
				return nil
			})
		}
		ws.check(t, a)
		if e.containers(t, nodePods) != before {
			t.Error("a node has restarted")
		}
	})
	step(t, "restart", func() {
		e.run(t, "kubectl", "rollout", "restart", "statefulset", "shardkv")
		e.awaitSettled(t, 3)
		ws.check(t, a)
		e.awaitPoint(t, "/data/points")
		e.expectNoCrashes(t)
	})
}
