//go:build e2e

package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/certtest"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/transport/certs"
)

// secureNode starts a cluster of one node with TLS on every port.
func secureNode(t *testing.T) (*harness.Cluster, *harness.Node) {
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, TLS: true, Password: "admin"}, harness.Three(1)[0])
	must(t, c.Start())
	awaitNoProblems(t, c)
	return c, c.Nodes[0]
}

// expectCLI runs the command line and checks its exit status and output.
func expectCLI(t *testing.T, n *harness.Node, status int, want string, args ...string) {
	t.Helper()
	if out, errs, got := n.CLI(cliBound, args...); got != status || !strings.Contains(out+errs, want) {
		t.Errorf("%v: exit status %d, want %d and %q:\n%s%s", args, got, status, want, out, errs)
	}
}

func issueFor(t *testing.T, c *harness.Cluster, node, host string, life time.Duration) tls.Certificate {
	ca, err := certs.ReadAuthority(c.Root)
	must(t, err)
	cert, err := certs.Issue(ca, node, []string{host}, time.Now().Add(life))
	must(t, err)
	return cert
}

func TestTLSPortsRefusePlainTextAndStalls(t *testing.T) {
	skipIfShort(t)
	_, n := secureNode(t)
	const get, halfHello = "GET / HTTP/1.0\r\n\r\n", "\x16\x03\x01\x01\x00\x01"
	replies := map[net.Conn]string{}
	for _, c := range []struct{ addr, send, reply string }{
		{n.Client, "PING\r\n", "-ERR this port speaks TLS"}, {n.Client, "", ""}, {n.Client, halfHello, ""},
		{n.HTTP, get, "HTTP/1.0 400"}, {n.HTTP, "", ""}, {n.HTTP, halfHello, ""},
		{n.Peer, get[:7], ""}, {n.Peer, "", ""}, {n.Peer, halfHello, ""},
	} {
		conn, err := net.Dial("tcp", c.addr)
		must(t, err)
		defer conn.Close()
		must(t, conn.SetDeadline(time.Now().Add(leaderBound)))
		_, err = io.WriteString(conn, c.send)
		must(t, err)
		replies[conn] = c.reply
	}
	expectCLI(t, n, 0, "OK", "set", "k", "v")
	for conn, want := range replies {
		if got, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(got), want) {
			t.Errorf("%v: %q, %v; want %q and the end", conn.RemoteAddr(), got, err, want)
		}
	}
}

func TestTLSClientsRefuseBadCertificates(t *testing.T) {
	skipIfShort(t)
	c, n := secureNode(t)
	roots, err := certs.ReadPool(c.CAFile())
	must(t, err)
	other := certtest.New(t)
	for want, config := range map[string]*tls.Config{
		"unknown authority": {RootCAs: other.Roots},
		"expired":           {RootCAs: roots, Time: func() time.Time { return time.Now().AddDate(2, 0, 0) }},
		"host-b":            {RootCAs: roots, ServerName: "host-b"},
		"protocol version":  {RootCAs: roots, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11},
	} {
		for _, addr := range []string{n.Client, n.HTTP} {
			if _, err := tls.Dial("tcp", addr, config); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %v, want %q", addr, err, want)
			}
		}
	}
	expectCLI(t, n, 1, "speaks TLS: name the cluster's ca.pem", "status", "--ca=")
	expectCLI(t, n, 1, "unknown authority", "status", "--ca", other.File)
	must(t, certs.Write(c.Root, n.Name, issueFor(t, c, n.Name, "host-b", certtest.Year)))
	must(t, n.Hangup())
	expectCLI(t, n, 1, "is for another host", "status")
}

func TestTLSReloadIsAllOrNothing(t *testing.T) {
	skipIfShort(t)
	c, n := secureNode(t)
	must(t, certs.Write(c.Root, n.Name, issueFor(t, c, n.Name, n.Host, 72*time.Hour)))
	must(t, n.Hangup())
	expectCLI(t, n, 0, "all is well", "status", "--check")
	shortLived := issueFor(t, c, n.Name, n.Host, 15*time.Minute) // it began an hour ago
	must(t, certs.Write(c.Root, n.Name, shortLived))
	must(t, n.Hangup())
	must(t, harness.Await(refusedBound, func(ctx context.Context) error { // a node caches its report for a moment
		s, err := n.Status(ctx)
		if err == nil && len(s.Problems) == 0 {
			err = errors.New("status shows no problem")
		}
		return err
	}))
	expectCLI(t, n, 3, "the TLS certificate of a expires", "status", "--check")
	expectCLI(t, n, 0, "the TLS certificate of a expires", "check", n.File)

	text, err := os.ReadFile(n.File)
	must(t, err)
	next := "log_level = 'debug'\n" + strings.Replace(string(text), `"admin"`, `"changed"`, 1)
	good := issueFor(t, c, n.Name, n.Host, certtest.Year)
	reload := func(file string, cert tls.Certificate) error {
		must(t, os.WriteFile(n.File, []byte(file), 0o644))
		must(t, certs.Write(c.Root, n.Name, cert))
		return n.Hangup()
	}
	for want, err := range map[string]error{
		"not TOML":            reload(next+"[", good),
		"tls.peer is missing": reload(strings.Replace(next, `peer = "require"`, "", 1), good),
		"needs a restart":     reload(strings.Replace(next, "[gossip]", "[gossip]\nkey = '"+gossipKeyOf("1")+"'", 1), good),
		"expired":             reload(next, issueFor(t, c, n.Name, n.Host, certtest.Expired)),
		"belongs to":          reload(next, issueFor(t, c, "b", n.Host, certtest.Year)),
		"unknown authority":   reload(next, certtest.New(t).Issue(n.Name, certtest.Year)),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	expectServed := func(cert tls.Certificate) {
		t.Helper()
		expectCLI(t, n, 0, "OK", "set", "k", "v")
		for _, addr := range []string{n.Client, n.HTTP} {
			conn, err := harness.Dial(addr, cliBound)
			must(t, err)
			if !conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Equal(cert.Leaf) {
				t.Errorf("%s serves another certificate", addr)
			}
			conn.Close()
		}
	}
	expectServed(shortLived)

	must(t, reload(strings.Replace(next, "http = true", "http = false", 1), good))
	c.Password = "changed"
	expectServed(good)
	expectCLI(t, n, 1, "speaks TLS", "status", "--ca=") // logged at level debug
	must(t, harness.Await(refusedBound, func(context.Context) error {
		before, after, _ := strings.Cut(n.LogTail(10000), `only after a restart" in=tls.http`)
		if !strings.Contains(after, "level=DEBUG") || strings.Contains(before+after, "changed\"") {
			return fmt.Errorf("want a warning of tls.http, then debug lines, and no password:\n%s%s", before, after)
		}
		return nil
	}))
}

func TestTLSOnTheRedisPortAlone(t *testing.T) {
	t.Parallel()
	ca := certtest.New(t)
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1, Password: "admin"}, harness.Three(1)[0])
	n := c.Nodes[0]
	must(t, certs.Write(c.Root, n.Name, ca.Issue(n.Name, certtest.Year)))
	n.Extra = "[tls]\ncert = 'a.pem'\nkey = 'a-key.pem'\nclient = true\n[[users]]\nname = 'app'\npasswords = ['pw']\naccess = 'read'\n"
	must(t, c.Start())
	awaitNoProblems(t, c)
	expectCLI(t, n, 1, "--ca or SHARDKV_CA", "set", "k", "v")
	expectCLI(t, n, 0, "OK", "set", "k", "v", "--ca", ca.File)
	expectCLI(t, n, 1, "speaks plain text", "status", "--ca", ca.File)

	bin, err := harness.Binary()
	must(t, err)
	for args, want := range map[string]string{"get k": "v\n", "del k": "shardkv: NOPERM"} {
		cmd := exec.CommandContext(t.Context(), bin, strings.Fields(args)...)
		cmd.Env = append(os.Environ(), "SHARDKV_ADDR=http://"+n.HTTP, "SHARDKV_CA="+ca.File, "SHARDKV_USER=app", "SHARDKV_PASSWORD=pw")
		if out, _ := cmd.CombinedOutput(); !strings.HasPrefix(string(out), want) {
			t.Errorf("%s as a user: %q, want %q", args, out, want)
		}
	}
}
