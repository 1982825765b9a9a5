package transport

import (
	"cmp"
	"context"
	"net"
	"syscall"
	"time"
)

// tcp is the Net of the product. The kernel notices a silent host: keepalive
// probes on idle connections, the user timeout on unacknowledged data. gRPC's own
// keepalive cannot do it, it pings no sooner than every 10 s. A process that is
// merely stopped keeps its connections, since its kernel goes on acknowledging,
// until its receive buffer is full: the user timeout also bounds a zero window.
type tcp struct{}

var keepalive = net.KeepAliveConfig{
	Enable: true, Idle: keepaliveIdle, Interval: keepaliveIdle,
	Count: int((silence - keepaliveIdle) / keepaliveIdle),
}

func (tcp) Listen(addr string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepalive, Control: userTimeout(silence)}
	lc.SetMultipathTCP(false) // Go's default for listeners, which has no user timeout
	return lc.Listen(context.Background(), "tcp", addr)
}

func (tcp) Dial(ctx context.Context, addr string) (net.Conn, error) {
	timeout, _ := ctx.Value(userTimeoutKey{}).(time.Duration)
	d := net.Dialer{KeepAliveConfig: keepalive, Control: userTimeout(cmp.Or(timeout, silence))}
	return d.DialContext(ctx, "tcp", addr)
}

// userTimeoutKey is the context key of a user timeout that replaces silence for one dial.
type userTimeoutKey struct{}

// userTimeout returns a Control function that sets the user timeout; accepted connections
// inherit it from the listener. Where the kernel refuses it, keepalive and deadlines remain.
func userTimeout(d time.Duration) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = setUserTimeout(fd, d) })
	}
}
