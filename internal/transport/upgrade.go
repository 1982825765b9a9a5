package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"shardkv/internal/version"
)

// fence keeps both ends of every connection at the same cluster version, and
// that version on their disks. So whatever a node sends in the formats of its
// version reaches only nodes that understand them, and that can no longer be
// started with a release that does not.
type fence struct {
	raising sync.Mutex // held while a new version is saved
	version atomic.Uint32
	heard   atomic.Bool // see Transport.Heard

	mu    sync.Mutex
	conns map[net.Conn]struct{} // all that have finished their handshake
}

// Version returns this node's cluster version.
func (t *Transport) Version() version.Cluster { return version.Cluster(t.fence.version.Load()) }

// Raise moves this node to a higher cluster version for good. It closes every
// connection; each peer then takes the version over in its next handshake, or
// is refused if its release is too old.
func (t *Transport) Raise(to version.Cluster) error {
	f := &t.fence
	f.raising.Lock()
	defer f.raising.Unlock()
	if to <= t.Version() {
		return nil
	}
	if err := t.config.SaveVersion(to); err != nil {
		return fmt.Errorf("saving cluster version %d: %w", to, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closeAll()
	f.version.Store(uint32(to)) // Last, so that no new format takes an old connection.
	t.config.Log.Info("cluster version raised", "version", to)
	return nil
}

// adopt raises this node to the version of a peer that has passed Check.
func (t *Transport) adopt(remote Identity, v version.Cluster) error {
	switch {
	case v <= t.Version():
		return nil
	case remote.Cluster == "" && t.config.Identity().Cluster != "":
		// A stranger must not end this cluster's chance to roll back.
		return fmt.Errorf("node %s is at cluster version %d and has not joined this cluster", remote.Node, v)
	}
	return t.Raise(v)
}

var errRaised = errors.New("the cluster version rose during the handshake")

// admit registers a connection whose handshake agreed on version v.
func (t *Transport) admit(conn net.Conn, v version.Cluster, remote nodeAddr) (net.Conn, error) {
	f := &t.fence
	f.mu.Lock()
	defer f.mu.Unlock()
	if v != t.Version() {
		return nil, errRaised
	}
	f.conns[conn] = struct{}{}
	return &namedConn{Conn: conn, remote: remote, fence: f}, nil
}

// closeAll closes every connection. f.mu is held.
func (f *fence) closeAll() {
	for conn := range f.conns {
		conn.Close()
	}
	clear(f.conns)
}

// release forgets a connection that was closed.
func (f *fence) release(conn net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.conns, conn)
}

// VersionOf asks the node at an address for its cluster version, for a node whose own transport is not open yet.
// It claims the oldest version, so that it raises nobody, and hangs up after the handshake.
func VersionOf(ctx context.Context, c Config, node, addr string) (version.Cluster, error) {
	if err := c.check(); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, prefaceTimeout)
	defer cancel()
	t := &Transport{ctx: ctx, config: c, warnings: newWarnings(c.Log)}
	conn, err := t.dialTLS(ctx, &c.TLS, node, addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	p := preface{Version: version.Oldest, From: c.Identity(), Target: node, Type: streamCalls}
	if _, err := conn.Write(p.encode()); err != nil {
		return 0, err
	}
	_, v, err := readAnswer(conn)
	return v, err
}
