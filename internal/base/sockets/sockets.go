// Package sockets lets a test open a whole node without sockets, so that the node can run in
// virtual time. The substitute travels in the context of the opening, which already reaches
// every part that listens or dials.
package sockets

import (
	"context"
	"net"
)

// Network takes the place of TCP. One that is also a memberlist.Transport carries the gossip.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

type key struct{}

// Replace returns a context with which a node opens on a Network.
func Replace(ctx context.Context, n Network) context.Context { return context.WithValue(ctx, key{}, n) }

// Substitute returns the Network of a context. It is nil outside tests.
func Substitute(ctx context.Context) Network {
	n, _ := ctx.Value(key{}).(Network)
	return n
}

// Listen listens on TCP, unless the context has a substitute.
func Listen(ctx context.Context, c *net.ListenConfig, addr string) (net.Listener, error) {
	if n := Substitute(ctx); n != nil {
		return n.Listen(addr)
	}
	return c.Listen(ctx, "tcp", addr)
}
