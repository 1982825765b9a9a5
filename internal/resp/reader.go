package resp

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Request is one command as a client sent it.
type Request struct {
	Args    [][]byte // name and arguments, at least one; nil with a Refusal
	Refusal string   // not empty: the command was well-formed but beyond a limit; the text of the error reply
}

// ProtocolError says why a stream cannot be read any further.
type ProtocolError struct{ Text string }

func (e *ProtocolError) Error() string { return "Protocol error: " + e.Text }

// Reader reads commands from a connection. It is used by one goroutine.
//
// Ownership: the Args it hands out belong to the caller for good. Small
// commands are copied out of a pooled buffer, one block per batch; a buffer
// that had to grow for a large one is given away with it instead.
type Reader struct {
	conn io.Reader
	raw  syscall.RawConn // nil where conn has no file descriptor
	try  func(fd uintptr) bool
	n    int   // bytes of the last read
	fail error // its error
	full bool  // it took all the room there was: more may have arrived
	poll bool  // a read that finds nothing does not wait

	unauth   bool
	memory   Memory // nil = not counted
	held     int64  // of it, for the command under way
	given    int64  // and for those handed out since the last Next began
	most     int64  // that one command may take; 0 = no limit
	tooLarge string // refuses a larger one
	arrived  int    // bytes since the last report of progress

	block *[blockBytes]byte // the pooled array under buf, if it is one
	buf   []byte
	from  int // start of the first byte that is still needed
	pos   int // first byte not yet parsed

	parse   parser
	scratch *scratch // the pooled arrays under the parser's slices
	err     error    // what ended the stream

	received, unparsed atomic.Int64 // see Counts
}

// scratch is room for the spans of a usual batch.
type scratch struct {
	spans [4 * BatchCommands]span
	ends  [BatchCommands]end
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

var blocks = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// Init makes a zero Reader one of conn, without authentication limits; in place, so that it
// can lie within its owner. If conn is a network connection of the operating system, the
// reader takes a buffer only once there is something to read.
func (r *Reader) Init(conn io.Reader) {
	r.conn = conn
	if s, ok := conn.(syscall.Conn); ok {
		if _, isNet := conn.(net.Conn); isNet {
			if raw, err := s.SyscallConn(); err == nil {
				r.raw, r.try = raw, r.readFD
			}
		}
	}
}

// Unauthenticated switches the limits that hold before authentication, and
// commands one by one since each may end that state.
func (r *Reader) Unauthenticated(on bool) { r.unauth = on }

// Buffered says whether bytes of the next command have arrived already.
func (r *Reader) Buffered() bool { return r.from < len(r.buf) || r.parse.early != nil }

// Next waits for a command and returns all that have arrived whole, up to the
// limits of a batch, appended to dst. An error comes alone, after the commands
// before it: io.EOF, a *ProtocolError, or the connection's.
func (r *Reader) Next(dst []Request) ([]Request, error) {
	r.Settle()
	for r.err == nil {
		if r.parseBatch(BatchCommands); len(r.parse.ends) > 0 {
			return r.handOut(dst), nil
		}
		if r.err == nil {
			r.applyLimit()
			r.err = r.fill(true)
			r.noteArrival()
		}
	}
	r.release(true)
	return dst, r.err
}

// Behind says whether more may have arrived than Next has read.
func (r *Reader) Behind() bool { return !r.unauth && (r.full || r.raw == nil && r.Buffered()) }

// Gather adds to a batch what has arrived behind it, up to GatherBytes, and does not wait. A read
// brings few commands if they are large. An error is left for Next.
//
// A connection without a descriptor cannot be polled. There Gather waits up to gatherWait for
// commands that have begun to arrive, and clears the read deadline afterwards.
func (r *Reader) Gather(batch []Request) []Request {
	if r.raw == nil {
		conn, ok := r.conn.(net.Conn)
		if !ok || conn.SetReadDeadline(time.Now().Add(gatherWait)) != nil {
			return batch
		}
		defer conn.SetReadDeadline(time.Time{})
	}
	r.poll = true
	defer func() { r.poll = false }()
	bytes := 0
	for _, q := range batch {
		for _, arg := range q.Args {
			bytes += len(arg)
		}
	}
	for r.err == nil && r.Behind() && len(batch) < BatchCommands && bytes < GatherBytes {
		if err := r.fill(false); err != nil {
			if err != syscall.EAGAIN && err != errNoMemory && !errors.Is(err, os.ErrDeadlineExceeded) {
				r.err = err
			}
			break
		}
		bytes += r.n
		if r.parseBatch(BatchCommands - len(batch)); len(r.parse.ends) > 0 {
			batch = r.handOut(batch)
		}
	}
	return batch
}

// Release gives the buffers back; the reader must not be used any more.
func (r *Reader) Release() { r.err = net.ErrClosed; r.release(true); r.Settle() }

// parseBatch finds whole commands in the buffer, up to so many and BatchBytes.
func (r *Reader) parseBatch(limit int) {
	if r.unauth {
		limit = 1
	}
	for n := 0; n < limit && (n == 0 || r.pos-r.from < BatchBytes); n++ {
		whole, err := r.step()
		if err != nil {
			r.err = err
			return
		}
		if !whole {
			return
		}
	}
}

// handOut turns the spans of the parsed commands into requests of the caller's
// own, and starts over behind them.
func (r *Reader) handOut(dst []Request) []Request {
	p := &r.parse
	dst = slices.Grow(dst, len(p.ends))
	var keep []byte
	give := r.block == nil // grown for a large command: not reused
	if !give {
		total := 0
		for _, s := range p.spans {
			total += int(s.end - s.start)
		}
		keep = make([]byte, 0, total)
	}
	args := p.early
	if args == nil {
		args = make([][]byte, 0, len(p.spans))
	}
	begin, first := 0, 0
	for _, e := range p.ends {
		if e.refusal != "" {
			dst = append(dst, Request{Refusal: e.refusal})
			continue
		}
		for _, s := range p.spans[begin:e.spans] {
			arg := r.buf[s.start:s.end:s.end]
			if !give {
				keep = append(keep, arg...)
				arg = keep[len(keep)-len(arg) : len(keep) : len(keep)]
			}
			args = append(args, arg)
		}
		dst = append(dst, Request{Args: args[first:len(args):len(args)]})
		begin, first = e.spans, len(args)
	}
	p.drop()
	r.from = p.begin(r.pos)
	if give {
		r.given, r.held = r.given+r.held, 0
		r.leave()
	}
	r.countRead(0)
	r.release(false) // the next connection reads into the same memory, which is in the processor's cache
	r.account()
	return dst
}

// leave moves what is still needed out of a buffer that was given away.
func (r *Reader) leave() {
	rest := r.buf[r.from:]
	r.parse.shift(r.from)
	r.pos -= r.from
	r.from = 0
	r.buf = nil
	if len(rest) == 0 {
		return
	}
	if len(rest) <= blockBytes/2 {
		r.block = blocks.Get().(*[blockBytes]byte)
		r.buf = append(r.block[:0], rest...)
		return
	}
	r.buf = append(make([]byte, 0, len(rest)+blockBytes), rest...)
}

// fill reads once, waiting for bytes if it must, and with patient also for memory.
func (r *Reader) fill(patient bool) error {
	if r.Buffered() {
		if r.segmentIsFull() && !r.nextSegment(patient) || !r.reserve(r.nextSize(), patient) {
			return errNoMemory
		}
		r.space() // grows here, not in readFD, from where the connection cannot be closed
	}
	r.account()
	if r.raw == nil {
		n, err := r.conn.Read(r.space())
		r.buf, r.n = r.buf[:len(r.buf)+n], n
		r.countRead(n)
		if n > 0 {
			return nil // an error comes again
		}
		return err
	}
	r.n, r.fail = 0, nil
	if err := r.raw.Read(r.try); err != nil {
		return err
	}
	if r.fail != nil {
		return r.fail
	}
	if r.n == 0 {
		return io.EOF
	}
	r.buf = r.buf[:len(r.buf)+r.n]
	r.countRead(r.n)
	return nil
}

// readFD reads from a non-blocking descriptor; false makes the runtime wait for
// it to be readable, for which an empty buffer goes back to the pool.
func (r *Reader) readFD(fd uintptr) bool {
	room := r.space()
	for r.fail = syscall.EINTR; r.fail == syscall.EINTR; {
		r.n, r.fail = syscall.Read(int(fd), room)
	}
	if r.full = r.n == len(room); r.fail == syscall.EAGAIN {
		r.release(false)
		return r.poll
	}
	return true
}

// segmentIsFull says whether the buffer is large, and all but filled with whole arguments.
func (r *Reader) segmentIsFull() bool {
	whole := r.pos - r.from
	return cap(r.buf) >= segmentBytes && cap(r.buf)-len(r.buf) < minRoom && len(r.parse.spans) > 0 && whole >= cap(r.buf)/16*15
}

// nextSegment leaves the buffer to its arguments, and goes on in a new one if there is memory for it.
func (r *Reader) nextSegment(patient bool) bool {
	p, rest := &r.parse, r.buf[r.pos:]
	if !r.reserve(cap(r.buf)+len(rest)+segmentBytes, patient) {
		return false
	}
	p.earlyBytes = r.needs(cap(r.buf))
	for _, s := range p.spans {
		p.early = append(p.early, r.buf[s.start:s.end:s.end])
	}
	p.spans, r.from, r.pos = p.spans[:0], 0, 0
	r.buf = append(make([]byte, 0, len(rest)+segmentBytes), rest...)
	return true
}

// nextSize returns the capacity that the buffer needs for the next read. It grows to what
// the argument under way needs, or by half if it is small and more follow. It never grows beyond
// twice what has arrived, so announcing bytes costs a client as much as sending them.
func (r *Reader) nextSize() int {
	size := cap(r.buf)
	if size-r.Len() >= minRoom {
		return size
	}
	want := max(r.pos-r.from+r.parse.missing()+minRoom, size+blockBytes)
	if r.parse.args != 1 && size < segmentBytes {
		want = max(want, size+size/2)
	}
	return min(want, 2*size)
}

// space returns where to read to: the free end of the buffer, after making some.
func (r *Reader) space() []byte {
	if r.scratch == nil {
		r.scratch = scratches.Get().(*scratch)
		r.parse.spans, r.parse.ends = r.scratch.spans[:0], r.scratch.ends[:0]
	}
	if r.buf == nil {
		r.block = blocks.Get().(*[blockBytes]byte)
		r.buf = r.block[:0]
	}
	if free := cap(r.buf) - len(r.buf); free >= minRoom {
		return r.buf[len(r.buf):cap(r.buf)]
	}
	if r.from > 0 {
		rest := len(r.buf) - r.from
		copy(r.buf, r.buf[r.from:])
		r.buf = r.buf[:rest]
		r.parse.shift(r.from)
		r.pos, r.from = r.pos-r.from, 0
	}
	if size := r.nextSize(); size > cap(r.buf) {
		grown := append(make([]byte, 0, size), r.buf...)
		if r.block != nil {
			blocks.Put(r.block)
			r.block = nil
		}
		r.buf = grown
	}
	return r.buf[len(r.buf):cap(r.buf)]
}

// release gives the buffer back if nothing in it is needed, or by force.
func (r *Reader) release(force bool) {
	if !force && r.Buffered() {
		return
	}
	if r.block != nil {
		blocks.Put(r.block)
		r.block = nil
	}
	r.buf, r.from, r.pos = nil, 0, 0
	r.parse.spans, r.parse.ends, r.parse.early, r.parse.earlyBytes = nil, nil, nil, 0
	if r.scratch != nil {
		scratches.Put(r.scratch)
		r.scratch = nil
	}
}
