package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"shardkv/internal/base/wake"
)

// accept takes connections until Close.
func (t *Transport) accept() {
	const maxPause = 100 * time.Millisecond // between failed accepts, such as for want of file descriptors
	pause := time.Millisecond
	for {
		conn, err := t.listener.Accept()
		if err == nil {
			pause = time.Millisecond
			t.welcome(conn)
			continue
		}
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		t.warnings.warn("accept", "cannot accept a peer connection", err)
		if !wake.Sleep(t.ctx, pause) {
			return
		}
		pause = min(2*pause, maxPause)
	}
}

// welcome starts the reading of a preface, if there is room for one more.
func (t *Transport) welcome(conn net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.shaking) >= maxHandshakes {
		conn.Close()
		return
	}
	t.shaking[conn] = struct{}{}
	t.wg.Go(func() {
		err := t.shake(conn)
		t.mu.Lock()
		delete(t.shaking, conn)
		t.mu.Unlock()
		if err != nil {
			conn.Close()
			if !errors.Is(err, io.EOF) && !errors.Is(err, errRaised) && !lacksReplica(err) { // a port check, or a peer that will dial again
				t.refused.Store(true)
				t.warnings.warn("accept "+err.Error(), "peer connection refused", fmt.Errorf("from %v: %w", conn.RemoteAddr(), err))
			}
		}
	})
}

// HasRefused says whether the handshake of an incoming connection has ever failed.
func (t *Transport) HasRefused() bool { return t.refused.Load() }

// shake reads the preface, answers it and hands the connection on.
func (t *Transport) shake(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(prefaceTimeout)); err != nil {
		return err
	}
	settings := t.tls.Load()
	conn, in, err := settings.serve(conn)
	if err != nil {
		return err
	}
	p, err := readPreface(in)
	if errors.Is(err, errNotPeer) {
		return err
	}
	if err == nil {
		err = t.authenticate(settings, conn, p.From.Node)
	}
	self := t.config.Identity()
	if err == nil && p.Target != self.Node {
		err = fmt.Errorf("node %s was meant, this is node %s", p.Target, self.Node)
	}
	if err == nil {
		err = t.config.Check(p.From)
	}
	if err == nil {
		err = t.adopt(p.From, p.Version)
	}
	if err == nil {
		err = t.learn(p.From)
	}
	var hand func(net.Conn) error
	if err == nil {
		hand, err = t.receiver(p)
	}
	if err != nil {
		_, _ = conn.Write(encodeRefuse(err.Error()))
		return err
	}
	// A dialer at a lower version adopts ours before it sends anything, or hangs up.
	self, v := t.config.Identity(), t.Version()
	if _, err := conn.Write(encodeAccept(self, v)); err != nil {
		return err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	named, err := t.establish(conn, v, self.Recoveries, nodeAddr{p.From.Node, conn.RemoteAddr().String()})
	if err != nil {
		return err
	}
	if t.tls.Load() != settings { // After establish, so that no SetTLS is missed.
		named.Close()
		return errTLSChanged
	}
	if err = hand(named); err != nil {
		named.Close()
	}
	return err
}

// receiver finds who takes the connection.
func (t *Transport) receiver(p preface) (func(net.Conn) error, error) {
	switch p.Type {
	case streamRaft:
	case streamAsks:
		opened := time.Now() // before the dialer has our answer; see remoteClock
		return func(conn net.Conn) error {
			if !t.start(func() { t.serveAsks(conn.(*namedConn), opened) }) {
				return ErrClosed
			}
			return nil
		}, nil
	default:
		return t.incoming.put, nil
	}
	key := streamKey{p.Group, p.Epoch, p.Server}
	t.mu.Lock()
	s := t.streams[key]
	t.mu.Unlock()
	if s == nil {
		return nil, fmt.Errorf("no %v here", key)
	}
	return s.take, s.ready()
}

// lacksReplica recognizes receiver's refusal, of which only the text crosses the wire. It is normal
// while replicas open or move, and Raft warns if it lasts.
func lacksReplica(err error) bool { return strings.Contains(err.Error(), "no replica ") }

// dial connects to a node, says the preface and checks the answer.
func (t *Transport) dial(ctx context.Context, p preface) (net.Conn, error) {
	advertised, err := t.config.Resolve(p.Target)
	if err != nil {
		return nil, fmt.Errorf("where is node %s: %w", p.Target, err)
	}
	addr := t.names.choose(ctx, advertised)
	conn, remote, err := t.dialAt(ctx, addr, p)
	switch {
	case err == nil:
		t.names.worked(p.Target, advertised, remote)
	case addr != advertised && !lacksReplica(err):
		t.names.failed(advertised)
	}
	return conn, err
}

// dialAt connects to an address, and makes sure that the target answers there. It also returns
// what the address resolved to.
func (t *Transport) dialAt(ctx context.Context, addr string, p preface) (net.Conn, net.Addr, error) {
	settings := t.tls.Load()
	conn, err := t.dialTLS(ctx, settings, p.Target, addr)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	named, err := t.present(conn, addr, p)
	if err == nil && t.tls.Load() != settings {
		named.Close()
		err = errTLSChanged
	}
	if err == nil && !stop() {
		named.Close()
		err = ctx.Err()
	}
	if err != nil {
		stop()
		conn.Close()
		if errors.Is(err, ErrRefused) && !lacksReplica(err) {
			t.warnings.warn("dial "+p.Target+" "+err.Error(), "peer connection refused", fmt.Errorf("node %s at %s: %w", p.Target, addr, err))
		}
		return nil, nil, fmt.Errorf("node %s at %s: %w", p.Target, addr, err)
	}
	return named, conn.RemoteAddr(), nil
}

func (t *Transport) present(conn net.Conn, addr string, p preface) (net.Conn, error) {
	p.From, p.Version = t.config.Identity(), t.Version()
	if _, err := conn.Write(p.encode()); err != nil {
		return nil, err
	}
	remote, v, err := readAnswer(conn)
	if err != nil {
		return nil, err
	}
	if remote.Node != p.Target {
		return nil, fmt.Errorf("%w: node %s answers there", ErrRefused, remote.Node)
	}
	if err = t.config.Check(remote); err == nil {
		err = t.adopt(remote, v)
	}
	if err == nil {
		err = t.learn(remote)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: by this node: %w", ErrRefused, err)
	}
	return t.establish(conn, v, remote.Recoveries, nodeAddr{remote.Node, addr})
}

// namedConn is a connection that knows which node is at its other end, and says
// when it was closed.
type namedConn struct {
	net.Conn
	remote nodeAddr
	fence  *fence
	closed func() // may be nil
	once   sync.Once
}

func (c *namedConn) RemoteAddr() net.Addr { return c.remote }

func (c *namedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.fence.heard.Load() { // Storing each time would make the cores contend.
		c.fence.heard.Store(true)
	}
	return n, err
}

// Heard says whether anything has come from another node since the last call.
func (t *Transport) Heard() bool { return t.fence.heard.Swap(false) }

func (c *namedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.fence.release(c.Conn)
		if c.closed != nil {
			c.closed()
		}
	})
	return err
}

// queueListener is a net.Listener of connections that came in elsewhere.
type queueListener struct {
	addr  net.Addr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func newQueueListener(addr net.Addr) *queueListener {
	return &queueListener{addr: addr, conns: make(chan net.Conn, maxBacklog), done: make(chan struct{})}
}

func (l *queueListener) put(conn net.Conn) error {
	select {
	case <-l.done:
		return ErrClosed
	default:
	}
	select {
	case l.conns <- conn:
		select {
		case <-l.done: // closed meanwhile; nobody else will turn it away
			return l.Close()
		default:
			return nil
		}
	default:
		return fmt.Errorf("%d connections wait already", maxBacklog)
	}
}

// Accept returns the next connection.
func (l *queueListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close turns all waiting connections away.
func (l *queueListener) Close() error {
	l.once.Do(func() { close(l.done) })
	for {
		select {
		case conn := <-l.conns:
			conn.Close()
		default:
			return nil
		}
	}
}

func (l *queueListener) Addr() net.Addr { return l.addr }
