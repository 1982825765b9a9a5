package resp

import (
	"io"
	"strconv"
	"sync"

	"shardkv/internal/kv"
)

// Writer writes replies to a sink, in RESP2 or RESP3. It is used by one
// goroutine. It holds no buffer between Flush and the next reply.
type Writer struct {
	sink  io.Writer
	block *[FlushBytes]byte
	buf   []byte
	resp3 bool
	sent  int64
	err   error // the first fault of the sink; everything after it is dropped
}

var outBlocks = sync.Pool{New: func() any { return new([FlushBytes]byte) }}

// NewWriter returns a writer of RESP2 to sink, which must not keep what it is
// given after Write returns.
func NewWriter(sink io.Writer) *Writer { return &Writer{sink: sink} }

// SetProtocol switches to RESP2 or RESP3.
func (w *Writer) SetProtocol(version int) { w.resp3 = version >= 3 }

// Sent returns the bytes written since the writer was made.
func (w *Writer) Sent() int64 { return w.sent + int64(len(w.buf)) }

// Flush hands everything to the sink and gives the buffer back. It returns the
// first fault there was.
func (w *Writer) Flush() error {
	w.push()
	if w.block != nil {
		outBlocks.Put(w.block)
		w.block, w.buf = nil, nil
	}
	return w.err
}

// push hands the buffer to the sink.
func (w *Writer) push() {
	if len(w.buf) > 0 {
		w.pass(w.buf)
		w.buf = w.buf[:0]
	}
}

func (w *Writer) pass(p []byte) {
	w.sent += int64(len(p))
	if w.err == nil {
		_, w.err = w.sink.Write(p)
	}
}

// room makes sure that n more bytes, at most FlushBytes, fit the buffer.
func (w *Writer) room(n int) {
	if w.block == nil {
		w.block = outBlocks.Get().(*[FlushBytes]byte)
		w.buf = w.block[:0]
	}
	if len(w.buf)+n > FlushBytes {
		w.push()
	}
}

// lineRoom is more than a type byte, a 64-bit number and a line end take.
const lineRoom = 32

// Error writes an error; text begins with its code, as "ERR …". Control
// characters in it, which may be a client's own, become blanks.
func (w *Writer) Error(text string) { appendText(w, '-', text) }

// appendText writes a line, cut to half a buffer.
func appendText[S string | []byte](w *Writer, kind byte, s S) {
	s = s[:min(len(s), FlushBytes/2)]
	w.room(len(s) + lineRoom)
	w.buf = append(w.buf, kind)
	start := len(w.buf)
	w.buf = append(w.buf, s...)
	for i, c := range w.buf[start:] {
		if c < ' ' || c == 0x7f {
			w.buf[start+i] = ' '
		}
	}
	w.buf = append(w.buf, '\r', '\n')
}

// Int writes an integer.
func (w *Writer) Int(n int64) { w.number(':', n) }

// Bulk writes a bulk string. A large one goes to the sink without a copy.
func (w *Writer) Bulk(p []byte) {
	w.header('$', len(p))
	if len(w.buf)+len(p)+len("\r\n") <= FlushBytes {
		w.buf = append(w.buf, p...)
		w.buf = append(w.buf, '\r', '\n')
		return
	}
	w.payload(p)
}

// payload writes bytes that may be larger than the buffer, and a line end.
func (w *Writer) payload(p []byte) {
	w.piece(p)
	w.lineEnd()
}

func (w *Writer) piece(p []byte) {
	for len(p) > 0 && len(p) < FlushBytes { // fill the buffer up: fewer, fuller writes
		n := min(len(p), FlushBytes-len(w.buf))
		w.buf = append(w.buf, p[:n]...)
		if p = p[n:]; len(p) > 0 {
			w.push()
		}
	}
	if len(p) > 0 {
		w.push()
		w.pass(p)
	}
}

func (w *Writer) lineEnd() {
	w.room(2)
	w.buf = append(w.buf, '\r', '\n')
}

// BulkString writes a bulk string.
func (w *Writer) BulkString(s string) { w.Bulk([]byte(s)) }

// Verbatim writes text for people: a verbatim string in RESP3, a bulk string in
// RESP2.
func (w *Writer) Verbatim(s string) {
	if !w.resp3 {
		w.BulkString(s)
		return
	}
	w.header('=', len(s)+4)
	w.buf = append(w.buf, "txt:"...)
	w.payload([]byte(s))
}

// Null writes the null of RESP3, or the null bulk string of RESP2.
func (w *Writer) Null() {
	w.room(lineRoom)
	if w.resp3 {
		w.buf = append(w.buf, "_\r\n"...)
		return
	}
	w.buf = append(w.buf, "$-1\r\n"...)
}

// Array begins an array of n elements.
func (w *Writer) Array(n int) { w.header('*', n) }

// NullArray writes null where an array was asked for.
func (w *Writer) NullArray() {
	if w.resp3 {
		w.Null()
		return
	}
	w.header('*', -1)
}

// Map begins a map of n pairs; in RESP2 an array of twice as many elements.
func (w *Writer) Map(n int) {
	if w.resp3 {
		w.header('%', n)
		return
	}
	w.Array(2 * n)
}

// Set begins a set of n elements; in RESP2 an array.
func (w *Writer) Set(n int) {
	if w.resp3 {
		w.header('~', n)
		return
	}
	w.Array(n)
}

// Push begins a message of n elements that is no reply; in RESP2 an array.
func (w *Writer) Push(n int) {
	if w.resp3 {
		w.header('>', n)
		return
	}
	w.Array(n)
}

// header writes a type byte and a number.
func (w *Writer) header(kind byte, n int) { w.number(kind, int64(n)) }

func (w *Writer) number(kind byte, n int64) {
	w.room(lineRoom)
	w.buf = append(w.buf, kind)
	w.buf = strconv.AppendInt(w.buf, n, 10)
	w.buf = append(w.buf, '\r', '\n')
}

// Reply writes the outcome of a command.
func (w *Writer) Reply(p kv.Reply) {
	switch p.Kind {
	case kv.Status:
		appendText(w, '+', p.Data)
	case kv.Int:
		w.Int(p.Int)
	case kv.Bulk:
		w.Bulk(p.Data)
	case kv.Array, kv.Map, kv.SetOf, kv.Pairs, kv.NestedMap, kv.Push:
		w.aggregate(p.Kind, len(p.Items))
		w.Items(p.Kind, p.Items)
	case kv.NilArray:
		w.NullArray()
	case kv.Double:
		w.double(p.Data)
	case kv.Bool:
		w.boolean(p.Int != 0)
	case kv.Verbatim:
		w.Verbatim(string(p.Data))
	case kv.Error:
		appendText(w, '-', p.Data)
	default:
		w.Null()
	}
}

// Begin writes the head of a reply whose last aggregate, at any depth, is empty and stands for n
// items. It returns that aggregate's kind, with which Items must then write them.
func (w *Writer) Begin(head kv.Reply, n int) kv.Kind {
	last := len(head.Items) - 1
	if head.Kind == kv.Bulk {
		w.room(lineRoom)
		w.header('$', n)
		return head.Kind
	} else if last < 0 {
		w.aggregate(head.Kind, n)
		return head.Kind
	}
	w.aggregate(head.Kind, len(head.Items))
	w.Items(head.Kind, head.Items[:last])
	return w.Begin(head.Items[last], n)
}

// Pieces writes the next bytes of a string that Begin has announced.
func (w *Writer) Pieces(pieces []kv.Reply, last bool) {
	for i := range pieces {
		w.piece(pieces[i].Data)
	}
	if last {
		w.lineEnd()
	}
}

// nests says whether an aggregate is written as an array of pairs.
func (w *Writer) nests(kind kv.Kind) bool {
	return kind == kv.Pairs && w.resp3 || kind == kv.NestedMap && !w.resp3
}

// aggregate begins one of n items.
func (w *Writer) aggregate(kind kv.Kind, n int) {
	switch {
	case kind == kv.Array:
		w.Array(n)
	case kind == kv.SetOf:
		w.Set(n)
	case kind == kv.Push:
		w.Push(n)
	case w.nests(kind):
		w.Array(n / 2)
	default:
		w.Map(n / 2)
	}
}

// Items writes the next items of an aggregate. They begin with a pair's first.
func (w *Writer) Items(kind kv.Kind, items []kv.Reply) {
	nests := w.nests(kind)
	for i, item := range items {
		if nests && i%2 == 0 {
			w.Array(2)
		}
		w.Reply(item)
	}
}

// Err returns the first fault of the sink.
func (w *Writer) Err() error { return w.err }

func (w *Writer) double(text []byte) {
	if w.resp3 {
		appendText(w, ',', text)
		return
	}
	w.Bulk(text)
}

func (w *Writer) boolean(v bool) {
	text, n := "f", int64(0)
	if v {
		text, n = "t", 1
	}
	if w.resp3 {
		appendText(w, '#', text)
		return
	}
	w.Int(n)
}
