// Package rdb reads and writes Redis's dump format: the payloads of DUMP and FUNCTION DUMP, and files.
// It reads what Redis up to 8.8 and Valkey up to 9.1 write, and writes the plainest encodings.
//
// A value is a sequence of items, which are those of kv.DumpFrom with these differences:
//
//	string   one item for each piece of up to kv.MaxValue bytes
//	set      member
//	hash     field value, or with an expiry in Unix ms: field value "" expiry
//	stream   the item "stream" is decoded after the entries, and a consumer's pending entries after it
//
// The input is not trusted. The decoder holds one item and one group's pending entries at a time,
// also within compressed strings, and allocates nothing for a length that the input cannot fill.
// It therefore leaves repeated members and fields for its caller to find.
//
// No log entry depends on this package, so it may learn new formats at any cluster version.
package rdb
