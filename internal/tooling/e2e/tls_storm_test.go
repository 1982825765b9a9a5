//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/transport/certs"
)

// useRSA gives a running node a key whose signatures take milliseconds.
func useRSA(t *testing.T, c *harness.Cluster, n *harness.Node) {
	ca, err := certs.ReadAuthority(c.Root)
	must(t, err)
	key, err := rsa.GenerateKey(rand.Reader, 4096)
	must(t, err)
	template := issueFor(t, c, n.Name, "127.0.0.1", 365*24*time.Hour).Leaf
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	must(t, err)
	leaf, err := x509.ParseCertificate(der)
	must(t, err)
	must(t, certs.Write(c.Root, n.Name, tls.Certificate{Leaf: leaf, PrivateKey: key}))
	must(t, n.Hangup())
}

func TestTLSStorm(t *testing.T) {
	skipIfShort(t)
	const clients = 3000
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 3, GroupReplicas: 3, TLS: true}, harness.Three(1)...)
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
	n := leader(t, c, 1)
	useRSA(t, c, n)
	old := openSession(t, n)
	must(t, old.conn.(net.Conn).SetDeadline(time.Now().Add(11*time.Minute)))
	roots, err := certs.ReadPool(c.CAFile())
	must(t, err)
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: 2 * time.Second},
		Config:    &tls.Config{RootCAs: roots, CurvePreferences: []tls.CurveID{tls.CurveP256}}, // which costs this process least
	}

	var storm sync.WaitGroup
	defer storm.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var connected atomic.Int64
	start := time.Now()
	cpuBefore := harness.CPUSeconds(n.Pid())
	for range clients {
		storm.Go(func() {
			for ctx.Err() == nil {
				if conn, err := dialer.DialContext(ctx, "tcp", n.Client); err == nil {
					connected.Add(1)
					<-ctx.Done()
					conn.Close()
				}
			}
		})
	}
	var slowest time.Duration
	for tick := time.Tick(50 * time.Millisecond); connected.Load() < clients && ctx.Err() == nil; <-tick {
		sent := time.Now()
		old.want("SET k v", "+OK")
		slowest = max(slowest, time.Since(sent))
	}
	cpu := harness.CPUSeconds(n.Pid()) - cpuBefore
	t.Logf("%d clients connected in %v and %.1f s of CPU; the slowest write took %v", connected.Load(), time.Since(start), cpu, slowest)
	if connected.Load() < clients {
		t.Error("some clients did not get in")
	}
	if now := leader(t, c, 1); now != n {
		t.Errorf("%s has taken over from %s", now.Name, n.Name)
	}
}
