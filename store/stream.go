package store

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"shardkv/internal/base/export"
	"shardkv/internal/wire"
)

// A stream of rows: magic, version, frames. A frame is its kind, the length of
// its body (uvarint), the body, and the CRC32C of everything up to there since
// the start of the stream, so no frame can be lost, doubled or exchanged. The
// first frame is the meta, the last the number of rows.
const (
	streamMagic   = "skvrows"
	streamVersion = 1

	frameMeta byte = 'm'
	frameRows byte = 'r'
	frameEnd  byte = 'e'

	frameTarget = 256 << 10 // bytes after which a frame of rows is sent
	maxFrame    = frameTarget + MaxRowKey + MaxRowValue + 64

	// scanFrames is after how many frames an export starts a new scan. A scan keeps the tables
	// that it began with on disk, also once compactions have replaced them.
	scanFrames = 16
)

// Export writes the rows at the last committed index: a checksummed stream that
// Install reads. It holds a lasting view meanwhile, and one frame in memory. w is told first what will come.
func (s *Store) Export(w export.Writer) (Meta, error) {
	s.busy.RLock()
	defer s.busy.RUnlock()
	v, m, err := s.viewMeta()
	if err != nil {
		return Meta{}, fmt.Errorf("store: export: %w", err)
	}
	defer v.Close()
	err = w.Begin(export.Header{
		Index: m.Index, Term: m.Term, Membership: m.Membership, MembershipIndex: m.MembershipIndex,
		DiskBytes: max(0, diskSize(v.db.dir)-v.db.tree.RecycledBytes()),
	})
	if err == nil {
		err = writeStream(w, v, m)
	}
	if err != nil {
		return Meta{}, fmt.Errorf("store: export: %w", err)
	}
	return m, nil
}

// writeStream writes the rows of a view. It writes the same bytes each time, unless
// DeletePrefixes has removed dead rows at the index of the view.
func writeStream(w io.Writer, v *View, m Meta) error {
	out := &frameWriter{w: w}
	out.raw(append([]byte(streamMagic), streamVersion))
	out.frame(frameMeta, m.append(nil))
	var rows uint64
	buf := make([]byte, 0, frameTarget)
	for next := []byte{}; next != nil; {
		from, frames := next, 0
		next = nil
		v.Scan(nil, from, func(row, value []byte) bool {
			if frames == scanFrames {
				next = bytes.Clone(row)
				return false
			}
			buf = wire.AppendBytes(wire.AppendBytes(buf, row), value)
			rows++
			if len(buf) >= frameTarget {
				out.frame(frameRows, buf)
				buf = buf[:0]
				frames++
			}
			return out.err == nil
		})
	}
	if len(buf) > 0 {
		out.frame(frameRows, buf)
	}
	if err := errors.Join(v.Err(), out.err); err != nil {
		return err // without an end: nobody takes it for whole
	}
	out.frame(frameEnd, binary.AppendUvarint(nil, rows))
	return out.err
}

// viewMeta pins the last committed index and returns its meta.
func (s *Store) viewMeta() (*View, Meta, error) {
	for {
		m := s.Meta()
		v := s.Lasting()
		if v.Err() != nil || v.Index() == m.Index {
			return v, m, v.Err()
		}
		v.Close() // A batch was committed in between.
	}
}

type frameWriter struct {
	w   io.Writer
	sum uint32
	err error
}

func (o *frameWriter) raw(b []byte) {
	o.sum = crc32.Update(o.sum, castagnoli, b)
	if o.err == nil {
		_, o.err = o.w.Write(b)
	}
}

func (o *frameWriter) frame(kind byte, body []byte) {
	o.raw(binary.AppendUvarint([]byte{kind}, uint64(len(body))))
	o.raw(body)
	if o.err == nil {
		_, o.err = o.w.Write(binary.BigEndian.AppendUint32(nil, o.sum))
	}
}

// frameReader reads what frameWriter wrote, one frame in memory.
type frameReader struct {
	r   *bufio.Reader
	sum uint32
	buf []byte
}

func newFrameReader(r io.Reader) (*frameReader, error) {
	in := &frameReader{r: bufio.NewReaderSize(r, 64<<10)}
	head, err := in.raw(len(streamMagic) + 1)
	switch {
	case err != nil:
		return nil, err
	case string(head[:len(streamMagic)]) != streamMagic:
		return nil, errors.New("not a stream of rows")
	case head[len(streamMagic)] != streamVersion:
		err := fmt.Errorf("stream of rows has format version %d, this program knows %d", head[len(streamMagic)], streamVersion)
		if _, _, bad := in.next(); bad == nil { // the first frame's checksum covers the version
			err = unknown(err)
		}
		return nil, err
	}
	return in, nil
}

// raw reads n bytes into the sum; they are valid until the next call.
func (in *frameReader) raw(n int) ([]byte, error) {
	if cap(in.buf) < n {
		in.buf = make([]byte, n)
	}
	p := in.buf[:n]
	if _, err := io.ReadFull(in.r, p); err != nil {
		return nil, cut(err)
	}
	in.sum = crc32.Update(in.sum, castagnoli, p)
	return p, nil
}

// cut names an end that comes too early.
func cut(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// next returns the next frame; its body is valid until the next call.
func (in *frameReader) next() (kind byte, body []byte, err error) {
	p, err := in.raw(1)
	if err != nil {
		return 0, nil, err
	}
	kind = p[0]
	var head [binary.MaxVarintLen64]byte
	n := 0
	for n == 0 || head[n-1] >= 0x80 {
		if n == len(head) {
			return 0, nil, errors.New("bad frame length")
		}
		if p, err = in.raw(1); err != nil {
			return 0, nil, err
		}
		head[n], n = p[0], n+1
	}
	size, _ := binary.Uvarint(head[:n])
	if size > maxFrame {
		return 0, nil, fmt.Errorf("frame of %d bytes, limit %d", size, maxFrame)
	}
	if body, err = in.raw(int(size)); err != nil {
		return 0, nil, err
	}
	var sum [4]byte
	if _, err := io.ReadFull(in.r, sum[:]); err != nil {
		return 0, nil, cut(err)
	}
	if binary.BigEndian.Uint32(sum[:]) != in.sum {
		return 0, nil, errors.New("wrong checksum")
	}
	return kind, body, nil
}
