package api

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/netutil"

	"shardkv/internal/base/sockets"
	"shardkv/node/access/acl"
)

// Options is what an Endpoint, or Handler alone, needs.
type Options struct {
	Listen      string // host:port
	Cluster     Cluster
	Users       *acl.Table          // nil: no login is needed
	StoredUsers userSource          // if set, is awaited before a login
	Metrics     prometheus.Gatherer // served at /metrics
	Log         *slog.Logger
	Upgrader    Upgrader    // nil: no upgrade routes
	Recoverer   Recoverer   // nil: no routes to recover or abandon
	Backups     Backups     // nil: no routes for backup and restore
	Monitor     Monitor     // nil: no hot keys, and all rates are 0
	MaxConns    int         // connections at once; 0 = 1024
	TLS         *tls.Config // nil: plain text

	Diagnostics diagnostics  // nil: no routes for space, keys, slow commands, clients and events
	Events      eventHistory // likewise
	Caches      cacheService // nil: no routes for caches
	Feeds       feedService  // nil: no routes for feeds
}

// Bounds of a connection.
const (
	maxConns      = 1024      // others wait in the listen queue of the kernel
	maxHeader     = 128 << 10 // a key of 32 KiB, each byte escaped, and the token
	maxBody       = 64 << 10
	headerTimeout = 5 * time.Second
	readTimeout   = 15 * time.Second
	writeTimeout  = 30 * time.Second // beyond what a handler may wait
	idleTimeout   = time.Minute
	closeTimeout  = 2 * time.Second
)

// Endpoint serves the API on one address until Close.
type Endpoint struct {
	http     *http.Server
	listener net.Listener
	failed   chan error
	done     chan struct{}
}

// Open listens and serves. ctx is the parent of every request's context.
func Open(ctx context.Context, o Options) (*Endpoint, error) {
	l, err := sockets.Listen(ctx, new(net.ListenConfig), o.Listen)
	if err != nil {
		return nil, fmt.Errorf("http: %w", err)
	}
	l = netutil.LimitListener(l, cmp.Or(o.MaxConns, maxConns))
	if o.TLS != nil {
		l = tls.NewListener(l, o.TLS) // net/http bounds the handshake by headerTimeout
	}
	e := &Endpoint{
		http:     newServer(ctx, o),
		listener: l,
		failed:   make(chan error, 1),
		done:     make(chan struct{}),
	}
	go func() {
		defer close(e.done)
		if err := e.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			e.failed <- fmt.Errorf("http: %w", err)
		}
	}()
	return e, nil
}

func newServer(ctx context.Context, o Options) *http.Server {
	return &http.Server{
		Handler:           Handler(o),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return ctx },
	}
}

// Addr is the address that the server listens on.
func (e *Endpoint) Addr() net.Addr { return e.listener.Addr() }

// Failed gives the error that ended the server, if anything but Close did.
func (e *Endpoint) Failed() <-chan error { return e.failed }

// Close lets running requests end for a moment, then cuts them.
func (e *Endpoint) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := e.http.Shutdown(ctx)
	if err != nil {
		err = e.http.Close()
	}
	<-e.done
	return err
}
