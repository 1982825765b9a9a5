package redis

import (
	"bytes"
	"runtime"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/internal/socket"
	"shardkv/internal/wake"
)

// lone is a data command that came by itself, as most do. Its connection starts it and goes
// back to reading; the replier answers. To be woken for the reply, and once more to share a
// system call with others, took a tenth of the GETs: between its turns a connection drops out
// of the processor's caches.
type lone struct {
	owed   sync.Mutex // held until the reply is written: the replier has the connection's back, output and pace
	ready  func()     // tells the replier
	op     kv.Op
	weight int           // as weigh has it
	start  time.Duration // since that of the server
}

// startLone starts the batch if it is such a command. With several processors connections
// had better write their replies side by side, and what is large is theirs to pace and to account for.
func (c *conn) startLone() bool {
	q := &c.requests[0]
	if len(c.requests) > 1 || q.Refusal != "" || !c.authed || c.large > 0 || c.reader.Behind() ||
		!c.output.direct() || !c.server.config.single() {
		return false
	}
	cmd := lookup(q.Args[0])
	if cmd == nil || cmd.run != nil {
		return false
	}
	data, err := kv.Parse(q.Args)
	if err != nil || data.Size() > loneBytes {
		return false
	}
	c.shown.last.Store(&cmd.name)
	c.lone.op, c.lone.weight, c.lone.start = data.Op, weigh(data), c.begin()
	c.lone.owed.Lock()
	if !c.back.Start(c.server.ctx, data, c.options(), c.lone.ready) {
		c.lone.owed.Unlock()
		return false
	}
	return true
}

// awaitLone returns once no reply is owed. What has arrived during that wait joins the batch
// that was read before it.
func (c *conn) awaitLone() {
	if !c.lone.owed.TryLock() {
		c.lone.owed.Lock()
		c.reader.FallBehind()
	}
	c.lone.owed.Unlock()
}

// writeRest writes what a shared call has left of a reply. It does not wait, since the command
// was started without a backlog.
func (c *conn) writeRest(p []byte) (err error) {
	if len(p) > 0 {
		_, err = c.output.Write(p)
	}
	return err
}

// replier writes the replies to lone commands, of many connections at a time. It waits for no
// client; but where its write passes OutputTotal, all wait for the eviction (Server.evict).
type replier struct {
	server *Server
	wake   chan struct{}
	stop   chan struct{}
	ended  sync.WaitGroup

	mu  sync.Mutex
	due []*conn

	writer *resp.Writer // to bytes
	bytes  bytes.Buffer // the replies that are not written yet
	conns  []*conn      // whose they are
	parts  []socket.Part
}

func newReplier(s *Server) *replier {
	r := &replier{server: s, wake: make(chan struct{}, 1), stop: make(chan struct{})}
	r.writer = resp.NewWriter(&r.bytes)
	r.ended.Go(r.run)
	return r
}

// close ends it, once all connections have.
func (r *replier) close() {
	close(r.stop)
	r.ended.Wait()
}

// add has a connection's reply looked for.
func (r *replier) add(c *conn) {
	r.mu.Lock()
	r.due = append(r.due, c)
	first := len(r.due) == 1
	r.mu.Unlock()
	if first {
		wake.Poke(r.wake)
	}
}

// run answers until stop is closed.
func (r *replier) run() {
	var taken []*conn
	for {
		select {
		case <-r.wake:
		case <-r.stop:
			return
		}
		runtime.Gosched() // the next message to a group leaves first, and travels meanwhile
		r.mu.Lock()
		taken, r.due = r.due, taken[:0]
		r.mu.Unlock()
		now := time.Since(r.server.started)
		for _, c := range taken {
			reply, ok := c.back.Finish()
			if !ok {
				continue
			}
			if len(r.parts) == socket.MaxParts || r.bytes.Len()+reply.Size() > socket.MaxBytes {
				r.flush() // a reply that is larger by itself thus shares no call
			}
			r.server.metrics.ops[c.lone.op].Observe((now - c.lone.start).Seconds())
			r.encode(c, reply)
		}
		r.flush()
		clear(taken)
	}
}

// encode adds a reply to those that are written next.
func (r *replier) encode(c *conn, reply kv.Reply) {
	if reply.Kind == kv.Error {
		r.server.metrics.countError(reply.Data)
	}
	from := r.bytes.Len()
	r.writer.SetProtocol(c.protocol())
	r.writer.Reply(reply)
	_ = r.writer.Flush() // a bytes.Buffer has no faults
	text := r.bytes.Bytes()[from:]
	c.pace(1, c.lone.weight, int64(len(text)))
	r.conns, r.parts = append(r.conns, c), append(r.parts, socket.Part{To: c.output.raw, Left: text})
}

// flush writes the replies and lets their connections go on.
func (r *replier) flush() {
	r.server.commands.Add(int64(len(r.conns)))
	r.server.metrics.sent.Add(float64(r.bytes.Len()))
	socket.WriteTogether(r.parts)
	for i, c := range r.conns {
		if p := r.parts[i]; p.Lost || c.writeRest(p.Left) != nil {
			c.net.Close()
		}
		c.lone.owed.Unlock()
	}
	clear(r.conns)
	clear(r.parts)
	r.conns, r.parts = r.conns[:0], r.parts[:0]
	r.bytes.Reset()
}
