package sstable

import (
	"fmt"
	"sync"

	"github.com/dgraph-io/badger/v4/fb"

	"shardkv/store/fault"
)

// buffers hold one block that cannot be read in place.
type buffers struct{ stored, data []byte }

var bufferPool = sync.Pool{New: func() any { return new(buffers) }}

// open checks and decodes the stored block of a handle.
func (buf *buffers) open(codec Codec, h fb.BlockOffset, stored []byte) (b block, compressed bool, err error) {
	data, ok := literal(codec, stored)
	if !ok {
		if err := checkStoredSum(&h, stored); err != nil {
			return block{}, true, err
		}
		if data, err = decompress(codec, buf.data, stored); err != nil {
			return block{}, true, err
		}
		buf.data = data
	}
	b, err = openBlock(data)
	return b, !ok, err
}

// loader gets blocks from the cache, the mapping or the file.
type loader struct {
	cache *Cache
	buf   *buffers // taken at the first miss
}

// load returns block i, which is valid until the next load or release. If keep is
// set, it offers the cache a block that it had to decompress.
func (l *loader) load(r *reader, i int, keep bool) (block, error) {
	id := blockID{r.table, i}
	if r.compressed {
		if b, ok := l.cache.get(id); ok {
			touch(b.entries)
			return b, nil
		}
	}
	if l.buf == nil {
		l.buf = bufferPool.Get().(*buffers)
	}
	stored, err := l.read(r, i)
	if err != nil {
		return block{}, err
	}
	b, compressed, err := l.buf.open(r.codec, r.handle(i), stored)
	if err != nil {
		return block{}, r.bad(fmt.Errorf("block %d: %w", i, err))
	}
	if keep && compressed && r.compressed {
		r.table.decoded.Add(1)
		l.cache.offer(id, b)
	}
	return b, nil
}

// read returns block i as it is stored. The mapping is faster for a page in memory.
// But a page fault blocks one of Go's processors, and a system call does not.
func (l *loader) read(r *reader, i int) ([]byte, error) {
	mapped := r.raw(i)
	noteRead(len(mapped))
	if !Cold() {
		touch(mapped)
		return mapped, nil
	}
	l.buf.stored = resize(l.buf.stored, len(mapped))
	if _, err := r.table.Fd.ReadAt(l.buf.stored, int64(r.offset(i))); err != nil {
		return nil, fmt.Errorf("store: %s: %w: %v", r.table.Filename(), fault.ErrIO, err) // io.EOF must not end a stream
	}
	return l.buf.stored, nil
}

func (l *loader) release() {
	if l.buf != nil {
		bufferPool.Put(l.buf)
		l.buf = nil
	}
}
