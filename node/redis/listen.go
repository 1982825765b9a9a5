package redis

import (
	"context"
	"errors"
	"net"

	"shardkv/node/redis/clientio"
)

// listeners are the ports of a Server.
type listeners struct {
	client   net.Listener
	sentinel net.Listener // nil without Config.SentinelListen
}

func listen(ctx context.Context, c Config) (l listeners, err error) {
	l.client, err = clientio.Listen(ctx, c.Listen)
	if err != nil || c.SentinelListen == "" {
		return l, err
	}
	l.sentinel, err = clientio.Listen(ctx, c.SentinelListen)
	if err != nil {
		l.client.Close()
	}
	return l, err
}

func (l listeners) close() error {
	if l.sentinel == nil {
		return l.client.Close()
	}
	return errors.Join(l.sentinel.Close(), l.client.Close())
}

// portOf returns the port number of a listener, or "" for nil.
func portOf(l net.Listener) string {
	if l == nil {
		return ""
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}
