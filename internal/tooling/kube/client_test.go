//go:build kube && linux

package kube

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

// replyTimeout outlasts client.timeout, so that a node's own error arrives first.
const replyTimeout = 30 * time.Second

func init() { logging.Disable() }

// access is what a program needs to connect.
type access struct {
	service        string
	user, password string
	ca             string // in PEM; without it, TLS is off
}

// client connects through the service. It repeats no command, so every error shows.
func (e *environment) client(a access) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr:        a.service + ":7379",
		Dialer:      e.dialer(a),
		Username:    a.user,
		Password:    a.password,
		MaxRetries:  -1,
		ReadTimeout: replyTimeout,
	})
}

// sentinelClient is like client, but connects to the master that the service's sentinels name.
func (e *environment) sentinelClient(a access) *redis.Client {
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "mymaster",
		SentinelAddrs:    []string{a.service + ":26379"},
		Dialer:           e.dialer(a),
		Username:         a.user,
		Password:         a.password,
		SentinelUsername: a.user,
		SentinelPassword: a.password,
		MaxRetries:       -1,
		ReadTimeout:      replyTimeout,
	})
}

func (e *environment) dialer(a access) func(ctx context.Context, network, address string) (net.Conn, error) {
	if a.ca == "" {
		return e.dial
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(a.ca)) // A bad one fails each handshake.
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := e.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(address)
		return tls.Client(conn, &tls.Config{ServerName: host, RootCAs: roots}), nil
	}
}
