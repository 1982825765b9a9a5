package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// unbindable is an address that this node cannot listen on.
type unbindable struct {
	port string // client, peer, gossip, http or sentinel
	addr string
	err  error
}

func (e *unbindable) Error() string {
	return fmt.Sprintf("listen.%s: %s cannot be listened on: %v: %s", e.port, e.addr, e.err, e.cure())
}

func (e *unbindable) Unwrap() error { return e.err }

func (e *unbindable) cure() string {
	switch {
	case errors.Is(e.err, syscall.EADDRINUSE):
		return "stop the process that has that port, or set another one"
	case errors.Is(e.err, syscall.EACCES):
		return "set a port above 1023, or let this user take lower ones"
	default:
		return "set an address of this host"
	}
}

// listening names the key at fault if a part did not open since its address cannot
// be bound. It tries that itself: the gossip library drops the cause.
func listening(ctx context.Context, port, addr string, err error) error {
	if err == nil {
		return nil
	}
	why := bind(ctx, addr, port == "gossip")
	if why == nil {
		return err
	}
	if op := new(net.OpError); errors.As(why, &op) {
		why = op.Err
	}
	if call := new(os.SyscallError); errors.As(why, &call) {
		why = call.Err
	}
	return &unbindable{port, addr, why}
}

// bind takes an address for a moment.
func bind(ctx context.Context, addr string, udp bool) error {
	var conf net.ListenConfig
	l, err := conf.Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer l.Close()
	if !udp {
		return nil
	}
	p, err := conf.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return err
	}
	return p.Close()
}
