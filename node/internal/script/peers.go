package script

import (
	"context"
	"crypto/sha1"
	"strings"
	"sync"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const peerTimeout = time.Second

// Network is the part of *transport.Transport that a Cache uses.
type Network interface {
	Handle(k transport.Kind, h transport.Handler)
	Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error)
}

// NewCache returns a cache that shares its scripts with the other live nodes.
func NewCache(net Network, peers func() []string, clusterVersion func() version.Cluster) *Cache {
	c := &Cache{net: net, peers: peers, version: clusterVersion}
	net.Handle(transport.KindScriptFetch, func(_ context.Context, _ string, sha []byte) ([]byte, error) {
		if s, _ := c.lookup(string(sha)); s != nil {
			return []byte(s.source), nil
		}
		return nil, nil
	})
	net.Handle(transport.KindScriptFind, func(_ context.Context, _ string, sha []byte) ([]byte, error) {
		if s, loaded := c.lookup(string(sha)); s != nil {
			return wire.AppendBytes(wire.AppendBool(nil, loaded), []byte(s.source)), nil
		}
		return nil, nil
	})
	net.Handle(transport.KindScriptLoad, func(_ context.Context, _ string, source []byte) ([]byte, error) {
		_, err := c.loadHere(source)
		return nil, err
	})
	net.Handle(transport.KindScriptFlush, func(context.Context, string, []byte) ([]byte, error) {
		c.clear()
		return nil, nil
	})
	return c
}

// Load keeps a script on every node, so that it outlives this one.
func (c *Cache) Load(ctx context.Context, source []byte) (*Script, error) {
	s, err := c.loadHere(source)
	if err == nil {
		c.broadcast(ctx, transport.KindScriptLoad, source, nil)
	}
	return s, err
}

// Find returns a script from this node or any other; nil if none has it.
func (c *Cache) Find(ctx context.Context, sha string) *Script {
	sha = strings.ToLower(sha)
	if s := c.findHere(sha); s != nil || len(sha) != 2*sha1.Size || c.net == nil {
		return s
	}
	if c.version() < version.V4 {
		c.broadcast(ctx, transport.KindScriptFetch, []byte(sha), func(source []byte) bool { return c.adopt(sha, source, false) })
	} else {
		c.broadcast(ctx, transport.KindScriptFind, []byte(sha), func(answer []byte) bool {
			r := wire.NewReader(answer)
			loaded, source := r.Bool(), r.Bytes()
			return r.Close() == nil && c.adopt(sha, source, loaded)
		})
	}
	return c.findHere(sha)
}

// adopt keeps a script as a peer does, and reports whether it is the one that was asked for.
func (c *Cache) adopt(sha string, source []byte, loaded bool) bool {
	if digest(source) != sha {
		return false
	}
	keep := c.Compile
	if loaded {
		keep = c.loadHere
	}
	_, err := keep(source)
	return err == nil
}

// Flush empties the cache of every node that answers.
func (c *Cache) Flush(ctx context.Context) {
	c.broadcast(ctx, transport.KindScriptFlush, nil, nil)
	c.clear()
}

// broadcast asks all peers, until a reply is enough. A peer that fails costs a client
// at most a NOSCRIPT, after which it sends the source again.
func (c *Cache) broadcast(ctx context.Context, kind transport.Kind, req []byte, enough func([]byte) bool) {
	if c.net == nil || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range c.peers() {
		calls.Go(func() {
			if reply, err := c.net.Ask(ctx, node, kind, req); err == nil && enough != nil && enough(reply) {
				cancel()
			}
		})
	}
	calls.Wait()
}
