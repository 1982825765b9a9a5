package machine

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// arena is memory for the batches of an entry, which the next one uses again.
type arena struct {
	batches  []Batch
	commands []kv.Command
	args     [][]byte
	write    [2]kv.Write // of the command at hand, and of its record
	budget   kv.Budget   // of the entry at hand
	excess   int         // what it has used of wideExcessBytes
	packed   []byte      // see Machine.pack
}

// maxArenaArgs is how many arguments are kept room for; large entries are rare.
const maxArenaArgs = 8 * MaxBatch

func (m *arena) readBatch(r *wire.Reader, read func([][]byte, *wire.Reader) (kv.Command, [][]byte)) Batch {
	b, n := readBatchHead(r)
	first := len(m.commands)
	m.commands = slices.Grow(m.commands, n)
	for range n {
		var c kv.Command
		c, m.args = read(m.args, r)
		m.commands = append(m.commands, c)
	}
	b.Commands = m.commands[first:len(m.commands):len(m.commands)]
	return b
}

// empty lets go of the entry.
func (m *arena) empty() {
	if max(cap(m.args), cap(m.commands)) > maxArenaArgs {
		*m = arena{}
		return
	}
	clear(m.batches)
	clear(m.commands)
	clear(m.args)
	*m = arena{batches: m.batches[:0], commands: m.commands[:0], args: m.args[:0], packed: m.packed}
}

const (
	slabBytes = 16 << 10
	slabRow   = slabBytes / 8 // more have memory of their own
)

// slab is memory for rows and values, cut from pieces that many share: the store
// drops them together. What lives longer, as the replies in the dedup table, must
// be a copy, or it would hold the whole piece.
type slab struct{ rest []byte }

// take returns an empty slice with room for n bytes.
func (s *slab) take(n int) []byte {
	if n > slabRow {
		return make([]byte, 0, n)
	}
	if n > len(s.rest) {
		s.rest = make([]byte, slabBytes)
	}
	b := s.rest[:0:n]
	s.rest = s.rest[n:]
	return b
}
