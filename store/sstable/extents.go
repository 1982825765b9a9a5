package sstable

import "github.com/dgraph-io/badger/v4/y"

// Extents calls fn with the first row of each block of a table, and about the bytes that the
// block holds. It reads only the index, which shows too little for a large value that compresses
// well. With precise, it also reads the length at the start of each compressed block.
func Extents(t *Table, precise bool, fn func(row []byte, bytes int)) {
	r := newReader(t)
	for i := range r.count {
		h := r.handle(i)
		bytes := max(int(h.Len()), blockBytes)
		if precise && r.compressed {
			bytes = max(bytes, decodedLen(r.codec, r.raw(i)))
		}
		fn(y.ParseKey(h.KeyBytes()), bytes)
	}
}
