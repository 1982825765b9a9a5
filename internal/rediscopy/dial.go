package rediscopy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

const dialTimeout = 5 * time.Second

// dial accepts a certificate for the host in the URL, for the node's address, or
// for the host name that the cluster announces for it.
func (s *server) dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	plain := &net.Dialer{Timeout: dialTimeout}
	if s.TLS == nil {
		return plain.DialContext(ctx, network, addr)
	}
	host, _, _ := net.SplitHostPort(addr)
	names := slices.DeleteFunc([]string{s.TLS.ServerName, host, s.hostnames[addr]}, func(name string) bool { return name == "" })
	for _, name := range slices.Compact(names) {
		config := s.TLS.Clone()
		config.ServerName = name
		conn, err = (&tls.Dialer{NetDialer: plain, Config: config}).DialContext(ctx, network, addr)
		if !errors.As(err, new(x509.HostnameError)) {
			break
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = fmt.Errorf("no TLS handshake with %s: check that it is a TLS port, which a Redis 7.0 cluster announces only with `tls-cluster yes`: %w", addr, err)
	}
	return conn, err
}

// readHostnames asks one node of a cluster for the others' host names.
func (s *server) readHostnames(ctx context.Context, c client) error {
	ranges, err := c.ClusterSlots(ctx).Result()
	s.hostnames = map[string]string{}
	for _, r := range ranges {
		for _, node := range r.Nodes {
			s.hostnames[node.Addr] = node.NetworkingMetadata["hostname"]
		}
	}
	return s.wrap(err)
}

// requireSameProcess refuses a new connection that reaches another process than the
// first one to addr did, as after a restart or through a load balancer.
func (s *server) requireSameProcess(ctx context.Context, conn *redis.Conn, addr string) error {
	if s.info["run_id"] == "" || s.isShardkv() {
		return nil
	}
	text, err := conn.Info(ctx, "server").Result()
	if declined(err) { // not every server knows the sections
		text, err = conn.Info(ctx).Result()
	}
	if err != nil {
		return err
	}
	id := splitFields(text, "\r\n", ":")["run_id"]
	if first, _ := s.runIDs.LoadOrStore(addr, id); first != id {
		return unstable(fmt.Sprintf("%s has restarted meanwhile, or the address leads to several servers", addr))
	}
	return nil
}
