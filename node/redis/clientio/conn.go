package clientio

import (
	"io"
	"net"
	"sync/atomic"
	"time"

	"shardkv/internal/resp"
)

// Conn is the socket of one client. One goroutine reads and writes at a time; any may call
// Interrupt, Abort, CutOff, Backlog, Silence, Traffic and the methods for addresses.
type Conn struct {
	Writer  *resp.Writer
	Account Account
	Pace    Pace

	Established time.Time // when the client connected, which may be long before it was accepted

	pool   *Pool
	net    net.Conn
	reader resp.Reader
	output output
	ended  func()
	watch  watch

	gathering       bool         // it holds a token of Pool.gathering
	counted         atomic.Int64 // of the writer's bytes, in the metrics
	interrupted     atomic.Bool
	unauthenticated atomic.Bool
	inNext          atomic.Bool
}

// NewConn takes over a socket. ended is called when the connection is interrupted or
// evicted, from any goroutine, and must not block.
func (p *Pool) NewConn(n net.Conn, ended func()) *Conn {
	c := &Conn{pool: p, net: n, ended: ended}
	c.Account.init(c)
	c.Pace = Pace{conn: c, most: 1}
	c.output.init(n, p.config.OutputLimit, p.config.WriteTimeout, p.config.Slow.Inc, &c.Account)
	c.Established = time.Now()
	if c.output.raw != nil {
		c.Established = c.Established.Add(-ageOf(c.output.raw))
	}
	c.reader.Init(n)
	c.reader.CountIn(&c.Account)
	c.Writer = resp.NewWriter(&c.output)
	if time.Since(c.Established) > hangUpAfter && hasGivenUp(c.output.raw, input{}) {
		c.Abort()
	}
	return c
}

// RemoteAddr returns the client's address.
func (c *Conn) RemoteAddr() net.Addr { return c.net.RemoteAddr() }

// LocalAddr returns the address that the client connected to.
func (c *Conn) LocalAddr() net.Addr { return c.net.LocalAddr() }

// Unauthenticated switches the limits that hold before authentication.
func (c *Conn) Unauthenticated(on bool) {
	c.unauthenticated.Store(on)
	c.reader.Unauthenticated(on)
}

// Limit has a command refused that would take more than so much memory; see resp.Reader.Limit.
func (c *Conn) Limit(bytes int64, refusal string) { c.reader.Limit(bytes, refusal) }

// Next waits for commands and appends them to dst, with what has arrived behind them, so that
// a pipeline of large values takes few log entries. Where many connections send such they share
// entries anyway, and the rest waits in their sockets. Call EndBatch once they are executed.
func (c *Conn) Next(dst []resp.Request) ([]resp.Request, error) {
	c.reader.Settle() // before an overdraft ends, or it would fill the pool
	c.Account.beginInput()
	c.inNext.Store(true)
	dst, err := c.reader.Next(dst)
	c.inNext.Store(false)
	c.Account.endInput()
	if err == nil && c.reader.Behind() {
		select {
		case c.pool.gathering <- struct{}{}:
			c.gathering = true
			dst = c.reader.Gather(dst)
			c.restoreInterrupt()
		default:
		}
	}
	return dst, err
}

// EndBatch gives up the memory of the work so far, and lets another connection read ahead.
func (c *Conn) EndBatch() {
	c.Account.endBatch()
	if c.gathering {
		c.gathering = false
		<-c.pool.gathering
	}
}

// Drained says that no further input was there at the last read.
func (c *Conn) Drained() bool { return !c.reader.Buffered() && !c.reader.Behind() }

// Poll reads what has arrived, without waiting, so that Drained is up to date.
func (c *Conn) Poll() {
	if c.output.raw == nil { // it could only wait
		return
	}
	if c.output.secure != nil {
		socket := c.output.secure.NetConn().(*tlsSocket)
		socket.poll = true
		defer func() { socket.poll = false }()
	}
	c.reader.Poll()
}

// WriteShared writes a large bulk string that many connections send. It waits for the client
// rather than copy the string to the backlog.
func (c *Conn) WriteShared(p []byte) {
	c.output.shared.Store(true)
	defer c.output.shared.Store(false)
	c.Writer.Bulk(p)
}

// Backlog returns the bytes that wait for room in the socket.
func (c *Conn) Backlog() int64 { return int64(c.output.unread()) }

// Silence returns how long the node has waited for the client to send or read anything. It is
// zero while a command runs, is blocked or waits for memory.
func (c *Conn) Silence() time.Duration {
	awaitsCommand := c.inNext.Load() && c.Account.reading.Load()
	if !awaitsCommand && !c.output.waiting.Load() {
		return 0
	}
	return time.Duration(c.pool.now() - c.Account.active.Load())
}

// Flush sends what was written, and counts it.
func (c *Conn) Flush() error {
	err, sent := c.Writer.Flush(), c.Writer.Sent()
	c.pool.config.Sent.Add(float64(sent - c.counted.Swap(sent)))
	return err
}

// Traffic counts the bytes of a connection.
type Traffic struct {
	Received, Sent int64
	Unparsed       int64 // received, and not yet part of a command that runs
}

// Traffic returns the counts so far.
func (c *Conn) Traffic() Traffic {
	received, unparsed := c.reader.Counts()
	return Traffic{Received: received, Sent: c.counted.Load(), Unparsed: unparsed}
}

// Interrupt makes a connection that waits for commands or data end; one that executes
// some ends after them.
func (c *Conn) Interrupt() {
	c.interrupted.Store(true)
	c.net.SetReadDeadline(time.Now())
	c.Account.stop()
	c.ended()
}

// Interrupted says whether Interrupt was called.
func (c *Conn) Interrupted() bool { return c.interrupted.Load() }

// restoreInterrupt must follow whatever clears the read deadline.
func (c *Conn) restoreInterrupt() {
	if c.interrupted.Load() {
		c.Interrupt()
	}
}

// Abort closes the socket without waiting for the client.
func (c *Conn) Abort() {
	Abort(c.net)
	c.Account.stop()
}

// CutOff aborts the connection of a client that does not read, and counts it.
func (c *Conn) CutOff() {
	c.pool.config.Slow.Inc()
	c.Abort()
}

// Linger delivers the last replies: closing a socket with unread input resets
// the connection and may take the replies along, so what the client still sends
// is read and dropped, within bounds.
func (c *Conn) Linger(briefly bool) {
	if c.Writer.Flush() != nil {
		return
	}
	c.output.wait()
	half, ok := c.net.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	limit := lingerTime
	if briefly {
		limit = briefLinger
	}
	c.net.SetReadDeadline(time.Now().Add(limit))
	io.Copy(io.Discard, io.LimitReader(c.net, lingerBytes))
}

// Close ends the connection once its backlog is written or given up.
func (c *Conn) Close() {
	c.EndBatch()
	c.reader.Release()
	c.output.wait() // a client may close its half and still read
	c.net.Close()
	c.Account.stop()
}
