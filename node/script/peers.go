package script

import (
	"context"
	"crypto/sha1"
	"strings"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
)

const peerTimeout = time.Second

var (
	findCall  = peercall.New(transport.KindScriptFind, peercall.Bytes, peercall.Bytes) // a digest; its source or nothing, and whether SCRIPT LOAD gave it
	loadCall  = peercall.New(transport.KindScriptLoad, peercall.Bytes, peercall.Empty)
	flushCall = peercall.New(transport.KindScriptFlush, peercall.Empty, peercall.Empty)
)

// NewCache returns a cache that shares its scripts with the other live nodes.
func NewCache(net peercall.Network, peers func() []string) *Cache {
	c := &Cache{net: net, peers: peers}
	findCall.Handle(net, func(_ context.Context, _ string, sha []byte) ([]byte, error) {
		if s, loaded := c.lookup(string(sha)); s != nil {
			return wire.AppendBytes(wire.AppendBool(nil, loaded), []byte(s.source)), nil
		}
		return nil, nil
	})
	loadCall.Handle(net, func(_ context.Context, _ string, source []byte) (peercall.None, error) {
		_, err := c.loadHere(source)
		return peercall.None{}, err
	})
	flushCall.Handle(net, func(context.Context, string, peercall.None) (peercall.None, error) {
		c.clear()
		return peercall.None{}, nil
	})
	return c
}

// Load keeps a script on every node, so that it outlives this one.
func (c *Cache) Load(ctx context.Context, source []byte) (*Script, error) {
	s, err := c.loadHere(source)
	if err == nil {
		broadcast(ctx, c, loadCall, source, nil)
	}
	return s, err
}

// Find returns a script from this node or any other; nil if none has it.
func (c *Cache) Find(ctx context.Context, sha string) *Script {
	sha = strings.ToLower(sha)
	if s := c.findHere(sha); s != nil || len(sha) != 2*sha1.Size || c.net == nil {
		return s
	}
	broadcast(ctx, c, findCall, []byte(sha), func(answer []byte) bool {
		r := wire.NewReader(answer)
		loaded, source := r.Bool(), r.Bytes()
		return r.Close() == nil && c.adopt(sha, source, loaded)
	})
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
	broadcast(ctx, c, flushCall, peercall.None{}, nil)
	c.clear()
}

// broadcast asks all peers, until a reply is enough. A peer that fails costs a client
// at most a NOSCRIPT, after which it sends the source again.
func broadcast[Q, A any](ctx context.Context, c *Cache, m peercall.Method[Q, A], request Q, enough func(A) bool) {
	if c.net == nil || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	peercall.Gather(ctx, c.peers(), func(ctx context.Context, node string) (A, error) {
		reply, err := m.Ask(ctx, c.net, node, request)
		if err == nil && enough != nil && enough(reply) {
			cancel()
		}
		return reply, err
	})
}
