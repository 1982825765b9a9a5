package interest

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"shardkv/internal/base/glob"
	"shardkv/internal/wire"
)

// A node with more subscriptions than these grants no lease, and gets every message.
const (
	MaxChannels     = 1024
	MaxPatterns     = 64
	maxPatternBytes = 8 << 10 // of all patterns
)

// Filter matches every channel that has a subscriber at a node, and rarely another.
// The zero value matches none.
type Filter struct {
	channels []uint32 // sorted hashes
	patterns [][]byte
}

// NewFilter returns the filter for those subscriptions; false if they are too many.
func NewFilter(channels, patterns []string) (f Filter, ok bool) {
	for _, name := range channels {
		f.channels = append(f.channels, crc32.ChecksumIEEE([]byte(name)))
	}
	slices.Sort(f.channels)
	size := 0
	for _, p := range patterns {
		f.patterns, size = append(f.patterns, []byte(p)), size+len(p)
	}
	return f, len(channels) <= MaxChannels && len(patterns) <= MaxPatterns && size <= maxPatternBytes
}

// Matches says whether a channel may have a subscriber.
func (f Filter) Matches(channel []byte) bool {
	if _, found := slices.BinarySearch(f.channels, crc32.ChecksumIEEE(channel)); found {
		return true
	}
	return slices.ContainsFunc(f.patterns, func(p []byte) bool { return glob.Match(p, channel, false) })
}

// Append appends the encoding of f.
func (f Filter) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, uint64(len(f.channels)), uint64(len(f.patterns)))
	for _, h := range f.channels {
		b = binary.AppendUvarint(b, uint64(h))
	}
	for _, p := range f.patterns {
		b = wire.AppendBytes(b, p)
	}
	return b
}

// ReadFilter reads what Append wrote.
func ReadFilter(r *wire.Reader) (f Filter) {
	channels, patterns := r.Int(MaxChannels), r.Int(MaxPatterns)
	for range channels {
		f.channels = append(f.channels, uint32(r.Uvarint()))
	}
	slices.Sort(f.channels)
	for range patterns {
		f.patterns = append(f.patterns, slices.Clone(r.Bytes()))
	}
	return f
}
