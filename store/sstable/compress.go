package sstable

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// Codec is the compression of all blocks of a table. The MANIFEST records it.
type Codec = options.CompressionType

// The codecs of Badger's format.
const (
	Plain  = options.None
	Snappy = options.Snappy
	Zstd   = options.ZSTD
)

const (
	// maxBlockBytes bounds what a damaged block can make us allocate.
	maxBlockBytes = 4 << 20
	// A block that shrinks by less than 1/minSaving is stored as a literal, which
	// is valid for its codec and can be read in place.
	minSaving = 4
	// After so many literals in a row, only one block in as many is tried.
	literalRun = 8
	// zstdLiteralHead is the size of a literal's header, and maxZstdLiteral the
	// format's limit for its content.
	zstdLiteralHead, maxZstdLiteral = 12, 128 << 10
)

// NewReader and NewWriter fail only for invalid options.
var zstdDecoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxBlockBytes))

// Badger makes its own decoder at the first use. If that were in a synctest
// bubble, the decoder's channel would be unusable outside of it.
func init() { _, _ = y.ZSTDDecompress(nil, nil) }

// compressor compresses the blocks of one table.
type compressor struct {
	codec    Codec
	zstd     *zstd.Encoder
	literals int // blocks since the last one that shrank
	buf      []byte
}

func newCompressor(codec Codec) compressor {
	c := compressor{codec: codec}
	if codec == Zstd {
		c.setLevel(zstd.SpeedFastest)
	}
	return c
}

func (c *compressor) setLevel(level zstd.EncoderLevel) {
	c.zstd, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderCRC(false), zstd.WithWindowSize(maxZstdLiteral))
}

// CompressHarder makes a zstd table smaller, in about twice the time. Reading it costs the same.
func (b *Builder) CompressHarder() { b.compressor.setLevel(zstd.SpeedBetterCompression) }

// blockLimit bounds the entries of the next block. Each zstd block has its own
// entropy tables, which cost too much time and space in a small one.
func (c *compressor) blockLimit() int {
	if c.codec == Zstd && c.literals == 0 {
		return 2 * blockBytes
	}
	return blockBytes
}

// compress returns a block as it is stored, valid until the next call.
func (c *compressor) compress(data []byte) []byte {
	if c.codec == Plain {
		return data
	}
	if c.codec == Zstd && len(data) > maxZstdLiteral {
		return c.encode(data)
	}
	if c.literals < literalRun || c.literals%literalRun == 0 {
		if stored := c.encode(data); len(stored) <= len(data)-len(data)/minSaving {
			c.literals = 0
			return stored
		}
	}
	c.literals++
	c.buf = append(appendLiteralHead(c.buf[:0], c.codec, len(data)), data...)
	return c.buf
}

func (c *compressor) encode(data []byte) []byte {
	if c.codec == Zstd {
		c.buf = c.zstd.EncodeAll(data, c.buf[:0])
	} else {
		c.buf = s2.EncodeSnappy(resize(c.buf, s2.MaxEncodedLen(len(data))), data)
	}
	return c.buf
}

// appendLiteralHead appends what announces n uncompressed bytes.
func appendLiteralHead(b []byte, codec Codec, n int) []byte {
	if codec == Snappy {
		const longLiteral = 63 << 2 // its length follows in four bytes
		b = append(binary.AppendUvarint(b, uint64(n)), longLiteral)
		return binary.LittleEndian.AppendUint32(b, uint32(n-1))
	}
	const frame = "\x28\xb5\x2f\xfd\xa0" // one segment, whose size follows in four bytes
	b = binary.LittleEndian.AppendUint32(append(b, frame...), uint32(n))
	lastRawBlock := n<<3 | 1
	return append(b, byte(lastRawBlock), byte(lastRawBlock>>8), byte(lastRawBlock>>16))
}

// literal returns the content of a stored block that is not compressed.
func literal(codec Codec, stored []byte) (data []byte, ok bool) {
	n := len(stored) - zstdLiteralHead
	switch codec {
	case Plain:
		return stored, true
	case Snappy:
		length, _ := binary.Uvarint(stored)
		n = int(length)
	}
	data, ok = bytes.CutPrefix(stored, appendLiteralHead(make([]byte, 0, 16), codec, n))
	return data, ok && len(data) == n
}

// decompress decodes a stored block, into buf if that is large enough.
func decompress(codec Codec, buf, stored []byte) ([]byte, error) {
	if codec == Zstd {
		return zstdDecoder.DecodeAll(stored, buf[:0])
	}
	n, err := snappy.DecodedLen(stored)
	if err != nil {
		return nil, err
	}
	if n > maxBlockBytes {
		return nil, fmt.Errorf("claims to hold %d bytes", n)
	}
	return snappy.Decode(resize(buf, n), stored)
}

// resize returns n bytes of any content, in b if they fit.
func resize(b []byte, n int) []byte { return slices.Grow(b[:0], n)[:n] }
