package clientio

import (
	"context"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/base/sockets"
	"shardkv/node/local/budget"
)

// Config holds the limits and counters of a Pool.
type Config struct {
	Budget       budget.Budget // of the node
	OutputLimit  int           // bytes that wait for one client, unless it must send before it reads
	WriteTimeout time.Duration // for a client to read while there is no memory for its replies

	Slow, Evicted, Sent prometheus.Counter
}

// Pool is what the connections of one port share.
type Pool struct {
	config    Config
	started   time.Time
	gathering chan struct{} // a token for each connection that has read ahead
	ahead     turns
	watched   watchedSockets
}

// NewPool returns a Pool without connections.
func NewPool(config Config) *Pool {
	return &Pool{config: config, started: time.Now(), gathering: make(chan struct{}, maxGathering)}
}

// now returns a time that fits an atomic integer and is never zero.
func (p *Pool) now() int64 { return int64(time.Since(p.started)) + 1 }

// Used returns the bytes that the connections hold of the Clients pool.
func (p *Pool) Used() int64 { return p.config.Budget.Clients.Stats().Used }

// Listen opens a client port.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	listen := net.ListenConfig{Control: limitUnsent, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: KeepAliveIdle, Interval: keepAliveGap, Count: keepAliveMax,
	}}
	listen.SetMultipathTCP(false) // connections would not have the listener's limit
	return sockets.Listen(ctx, &listen, address)
}
