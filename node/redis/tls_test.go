package redis

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/redis/clientio"
	"shardkv/node/redis/execute"
)

// testCertificate returns the settings of a server, and of a client that trusts it.
func testCertificate(t *testing.T) (server, trust *tls.Config) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	public, private, err := ed25519.GenerateKey(nil)
	must(err)
	template := &x509.Certificate{DNSNames: []string{"node"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(err)
	cert, err := x509.ParseCertificate(der)
	must(err)
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}, &tls.Config{RootCAs: roots, ServerName: "node"}
}

// overTLS runs a test in fake time with a client whose connection is TLS over an
// unbuffered pipe: it has no descriptor, and every write waits for its reader.
func overTLS(t *testing.T, test func(t *testing.T, s *Server, f *fake, k *client)) {
	server, trust := testCertificate(t)
	f := newFake()
	s := serve(t, f, nil)
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := s.clients.Add(s.pool, clientio.ServerTLS(near, server), false)
		defer s.clients.Remove(c)
		go func() { execute.Serve(context.Background(), &s.shared, c); c.IO.Close() }()
		conn := tls.Client(far, trust)
		test(t, s, f, &client{conn, t, bufio.NewReader(conn)})
	})
}

func TestTLSPipelineIsGathered(t *testing.T) {
	overTLS(t, func(t *testing.T, _ *Server, f *fake, k *client) {
		const n = 40
		k.send(strings.Repeat(frame("SET", "a", strings.Repeat("v", 5000)), n) + "PI")
		for range n { // the half-sent command holds no reply back
			if got := k.next(); got != "OK" {
				t.Fatal(got)
			}
		}
		k.send("NG\r\n")
		if got := k.next(); got != "PONG" || f.largest != n {
			t.Errorf("%q after batches of up to %d commands, want one of %d", got, f.largest, n)
		}
	})
}

func TestTLSClientSendsLongBeforeReading(t *testing.T) {
	overTLS(t, func(t *testing.T, _ *Server, _ *fake, k *client) {
		const n = 10
		for range n {
			k.send(frame("INCR", "a"))
			<-time.After(WriteTimeout / 3)
		}
		for i := range n {
			if got := k.next(); got != ":"+itoa(i+1) {
				t.Fatalf("reply %d is %q", i, got)
			}
		}
	})
}

func TestTLSEvictionDoesNotWait(t *testing.T) {
	overTLS(t, func(t *testing.T, s *Server, _ *fake, k *client) {
		k.ask("PING")
		synctest.Wait()
		start := time.Now()
		s.clients.All()[0].IO.Account.Charge(2 * s.config.Budget.Clients.Stats().Limit)
		if took := time.Since(start); took > 0 {
			t.Errorf("the eviction took %v", took)
		}
		k.closed()
	})
}
