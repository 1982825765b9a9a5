package archive

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"io"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

const (
	// seenInMemory keys take about 35 MiB. No partition has more, up to 800 million changed keys.
	seenInMemory   = 1_600_000
	seenPartitions = 512
)

// keyID stands for a key. With 128 random bits, no two keys of a chain share one.
type keyID [16]byte

// seenKeys tells the first occurrence of a key from later ones, in bounded memory. It is a
// hybrid hash join: the first keys are kept in a set, and the others go to partitions on disk.
//
// The same sequence of keys must be passed several times. The first pass fills the partitions,
// and takes their keys for new. Then resolve writes the answers, which later passes read in order.
type seenKeys struct {
	seeds [2]maphash.Seed
	limit int
	set   map[keyID]struct{}

	temp    tempFile
	ids     []spill         // by partition, until resolve: a keyID, and a byte that says whether it may recur
	answers []spill         // by partition, after resolve: a byte that says whether the key is new
	readers []*bufio.Reader // of answers
}

func newSeenKeys(limit int) *seenKeys {
	s := &seenKeys{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, limit: limit, set: map[keyID]struct{}{}}
	s.ids = newSpills(&s.temp, seenPartitions)
	return s
}

func (s *seenKeys) close() { s.temp.close() }

// isNew says whether a key has not occurred in this pass. One that cannot recur is not remembered.
func (s *seenKeys) isNew(db uint8, key []byte, mayRecur bool) (bool, error) {
	var id keyID
	hash := maphash.Bytes(s.seeds[0], key)
	binary.LittleEndian.PutUint64(id[:], hash)
	binary.LittleEndian.PutUint64(id[8:], maphash.Bytes(s.seeds[1], key)+uint64(db))
	if len(s.set) < s.limit || db == kv.FunctionDB && !kv.IsRecord(db, key) { // the first pass must be exact about libraries
		return s.insert(id, mayRecur), nil
	}
	if _, seen := s.set[id]; seen {
		return false, nil
	}
	partition := hash % seenPartitions
	if s.answers != nil {
		answer, err := s.readers[partition].ReadByte()
		return answer != 0, err
	}
	entry := append(make([]byte, 0, len(id)+1), id[:]...)
	_, err := s.ids[partition].Write(wire.AppendBool(entry, mayRecur))
	return true, err
}

// insert is isNew for the set alone.
func (s *seenKeys) insert(id keyID, mayRecur bool) bool {
	_, seen := s.set[id]
	if !seen && mayRecur {
		s.set[id] = struct{}{}
	}
	return !seen
}

// resolve ends the first pass.
func (s *seenKeys) resolve(ctx context.Context) error {
	s.answers = newSpills(&s.temp, seenPartitions)
	for i := 0; i < seenPartitions && ctx.Err() == nil; i++ {
		if err := s.resolvePartition(s.ids[i].reader(), &s.answers[i]); err != nil {
			return err
		}
	}
	s.ids = nil
	s.rewind()
	return ctx.Err()
}

func (s *seenKeys) resolvePartition(ids io.Reader, answers *spill) error {
	s.set = map[keyID]struct{}{}
	entry := make([]byte, len(keyID{})+1)
	for {
		_, err := io.ReadFull(ids, entry)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		isNew := s.insert(keyID(entry), entry[len(keyID{})] != 0)
		if _, err := answers.Write(wire.AppendBool(entry[:0], isNew)); err != nil {
			return err
		}
	}
}

// rewind ends a pass, and frees its memory.
func (s *seenKeys) rewind() {
	s.set = map[keyID]struct{}{}
	s.readers = nil
	for i := range s.answers {
		s.readers = append(s.readers, s.answers[i].reader())
	}
}
