package harness

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"shardkv/internal/transport/certs"
)

// authorities maps each address that speaks TLS to its CA file, so that clients
// need only an address.
var authorities sync.Map

// httpClient speaks TLS wherever Dial does, under URLs that say http.
var httpClient = &http.Client{Transport: &http.Transport{
	DialContext:     func(_ context.Context, _, addr string) (net.Conn, error) { return Dial(addr, clientBound) },
	IdleConnTimeout: 30 * time.Second,
}}

// Dial connects to the Redis or HTTP port of a node, over TLS if its cluster has Settings.TLS.
func Dial(addr string, timeout time.Duration) (net.Conn, error) {
	return dialFrom(nil, addr, timeout)
}

func dialFrom(source net.IP, addr string, timeout time.Duration) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	if source != nil {
		dialer.LocalAddr = &net.TCPAddr{IP: source}
	}
	file, secure := authorities.Load(addr)
	if !secure {
		return dialer.Dial("tcp", addr)
	}
	roots, err := certs.ReadPool(file.(string))
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: dialer, Config: &tls.Config{RootCAs: roots}}).Dial("tcp", addr)
}

// CAFile returns the path of the cluster's CA, which exists once a node has started with Settings.TLS.
func (c *Cluster) CAFile() string {
	file, _ := certs.Paths(c.Root, certs.AuthorityName)
	return file
}

// authority returns the cluster's CA, and makes it at the first call.
func (c *Cluster) authority() (tls.Certificate, error) {
	c.issuing.Lock()
	defer c.issuing.Unlock()
	ca, err := certs.ReadAuthority(c.Root)
	if !errors.Is(err, os.ErrNotExist) {
		return ca, err
	}
	if ca, err = certs.NewAuthority(time.Now().AddDate(1, 0, 0)); err != nil {
		return ca, err
	}
	return ca, certs.Write(c.Root, certs.AuthorityName, ca)
}

// writeConfig writes the node's file and, with Settings.TLS, a new certificate for its present host.
func (n *Node) writeConfig() error {
	text := n.config()
	if c := n.cluster; c.TLS {
		if err := n.issue(); err != nil {
			return err
		}
		cert, key := certs.Paths(c.Root, n.Name)
		text += fmt.Sprintf("\n[tls]\nca = %q\ncert = %q\nkey = %q\npeer = \"require\"\nclient = true\nhttp = true\n", c.CAFile(), cert, key)
		authorities.Store(n.Client, c.CAFile())
		authorities.Store(n.HTTP, c.CAFile())
		if n.Sentinel != "" {
			authorities.Store(n.Sentinel, c.CAFile())
		}
	}
	return os.WriteFile(n.File, []byte(text), 0o644)
}

func (n *Node) issue() error {
	ca, err := n.cluster.authority()
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(n.Client)
	cert, err := certs.Issue(ca, n.Name, []string{host}, ca.Leaf.NotAfter)
	if err != nil {
		return err
	}
	return certs.Write(n.cluster.Root, n.Name, cert)
}

// forgetTLS lets later clusters use this one's addresses without TLS.
func (c *Cluster) forgetTLS() {
	for addr := range authorities.Range {
		authorities.CompareAndDelete(addr, c.CAFile())
	}
}

// Reload writes the node's file again and calls Hangup.
func (n *Node) Reload() error {
	if err := n.writeConfig(); err != nil {
		return err
	}
	return n.Hangup()
}

// Hangup sends SIGHUP and waits for the outcome in the log. A failed reload is an error.
func (n *Node) Hangup() error {
	before, err := os.Stat(n.Log)
	if err = errors.Join(err, n.Signal(syscall.SIGHUP)); err != nil {
		return err
	}
	var failed error
	err = Await(clientBound, func(context.Context) error {
		log, err := os.ReadFile(n.Log)
		if err != nil {
			return err
		}
		switch news := string(log[before.Size():]); {
		case strings.Contains(news, "reload failed"):
			failed = errors.New(news)
		case !strings.Contains(news, "configuration reloaded"):
			return fmt.Errorf("%s has logged no reload", n.Name)
		}
		return nil
	})
	return errors.Join(err, failed)
}
