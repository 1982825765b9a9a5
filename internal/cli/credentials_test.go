package cli

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/transport/certs"
)

func TestClientFollowsARotationOfTheCA(t *testing.T) {
	creds := credentials{caFile: filepath.Join(t.TempDir(), "ca.pem")}
	client := &http.Client{Transport: &http.Transport{DialTLSContext: creds.dialHTTPS}}
	for range 2 {
		ca, dir := certtest.New(t), t.TempDir()
		if err := certs.Write(dir, "n", ca.Issue("n", certtest.Year)); err != nil {
			t.Fatal(err)
		}
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "n.pem"), filepath.Join(dir, "n-key.pem"))
		if err != nil {
			t.Fatal(err)
		}
		node := httptest.NewUnstartedServer(http.NotFoundHandler())
		node.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		node.StartTLS()
		defer node.Close()
		if _, err := client.Get(node.URL); explainTLS(err, "n") == nil {
			t.Fatalf("a CA that is not in the file: %v", err)
		}
		if err := os.Rename(ca.File, creds.caFile); err != nil {
			t.Fatal(err)
		}
		answer, err := client.Get(node.URL)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
	}
}
