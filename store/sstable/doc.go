// Package sstable reads and writes files in Badger's table format, without
// encryption or value pointers:
//
//	file:   blocks, index (fb.TableIndex), its length, checksum, its length
//	block:  entries, their offsets, their number, checksum, its length
//	entry:  bytes shared with the block's first key, bytes that follow (2 each),
//	        those bytes, flags, user byte, expiry (1 each), value
//
// A table's Codec compresses each block as a whole, with its checksum.
//
// Badger's readers take a damaged block for the end of the table; these return
// an error. Readers of mapped tables must run inside fault.Latch.Guard.
package sstable
