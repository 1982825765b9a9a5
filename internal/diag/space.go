package diag

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// AllDatabases stands for every database in a SpaceQuery.
const AllDatabases = -1

// maxPrefix bounds the bytes that PrefixOf adds to the query's prefix.
const maxPrefix = 100

// SpaceQuery says which keys to measure.
type SpaceQuery struct {
	DB     int    // as clients number it, or AllDatabases
	Prefix string // only keys that begin so, grouped by what follows
	Count  int    // of prefixes, and of keys, in the answer

	// Hides, if set, says which databases to leave out. It does not travel between nodes.
	Hides func(db int) bool
}

// Space says which keys take the most bytes. Bytes are those of names and values in one
// replica, before compression.
type Space struct {
	Keys      int64      `json:"keys"`
	Bytes     int64      `json:"bytes"`
	Estimated bool       `json:"estimated"` // some shards were only sampled
	Prefixes  []Prefix   `json:"prefixes"`  // largest first
	Largest   []LargeKey `json:"largest"`   // largest first; each size is exact

	// OnceRecords is what the idempotency records take beside the keys. Only a query for all keys has it.
	OnceRecords OnceRecords `json:"once_records,omitzero"`
	// OutboxBytes is likewise what the events take that have not reached their feeds' streams.
	OutboxBytes int64 `json:"outbox_bytes,omitempty"`

	MissingShards int `json:"missing_shards,omitempty"` // not counted: no group has answered for them
}

// OnceRecords measures the idempotency records of ONCE.
type OnceRecords struct {
	Count     int64 `json:"count"`
	Bytes     int64 `json:"bytes"`
	Estimated bool  `json:"estimated"`
}

// Prefix is the keys that PrefixOf puts together.
type Prefix struct {
	Prefix       string `json:"prefix"`
	PrefixBase64 string `json:"prefix_base64,omitempty"`
	Keys         int64  `json:"keys"`
	Bytes        int64  `json:"bytes"`
	Estimated    bool   `json:"estimated"`
}

// LargeKey is a key with its size.
type LargeKey struct {
	Key       string `json:"key"`
	KeyBase64 string `json:"key_base64,omitempty"`
	DB        int    `json:"db"`
	Type      string `json:"type"`
	Bytes     int64  `json:"bytes"`
}

// PrefixOf returns the start of a key up to the first separator after skip bytes. It ends
// before what looks like an id, or each key would have a prefix of its own.
func PrefixOf(key []byte, skip int) []byte {
	const separators, digits, idDigits = ":/|", "0123456789", 3
	const hexDigits, hexIDLength = digits + "abcdefABCDEF-", 8
	part := key[skip:min(len(key), skip+maxPrefix)]
	separator := bytes.IndexAny(part, separators)
	if separator >= 0 {
		part = part[:separator+1]
	}
	found := 0
	for _, b := range part {
		if '0' <= b && b <= '9' {
			found++
		}
	}
	if found > 0 && len(part)-len(bytes.TrimLeft(part, hexDigits)) >= hexIDLength {
		return key[:skip]
	}
	if found >= idDigits || found > 0 && separator < 0 {
		part = part[:bytes.IndexAny(part, digits)]
	}
	return key[:skip+len(part)]
}

// Add adds the figures of other shards.
func (s *Space) Add(other Space) {
	s.Keys += other.Keys
	s.Bytes += other.Bytes
	s.Estimated = s.Estimated || other.Estimated
	s.OnceRecords.Count += other.OnceRecords.Count
	s.OnceRecords.Bytes += other.OnceRecords.Bytes
	s.OnceRecords.Estimated = s.OnceRecords.Estimated || other.OnceRecords.Estimated
	s.Largest = append(s.Largest, other.Largest...)
	index := make(map[string]int, len(s.Prefixes))
	for i, p := range s.Prefixes {
		index[p.Prefix] = i
	}
	for _, p := range other.Prefixes {
		if i, known := index[p.Prefix]; known {
			s.Prefixes[i].Keys += p.Keys
			s.Prefixes[i].Bytes += p.Bytes
		} else {
			s.Prefixes = append(s.Prefixes, p)
		}
	}
}

// Trim sorts the lists and keeps the largest of each.
func (s *Space) Trim(prefixes, keys int) {
	slices.SortFunc(s.Prefixes, func(a, b Prefix) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Prefix, b.Prefix))
	})
	slices.SortFunc(s.Largest, func(a, b LargeKey) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Key, b.Key), cmp.Compare(a.DB, b.DB))
	})
	s.Prefixes = s.Prefixes[:min(len(s.Prefixes), prefixes)]
	s.Largest = s.Largest[:min(len(s.Largest), keys)]
}
