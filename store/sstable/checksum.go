package sstable

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// The field tags of pb.Checksum. Every block read decodes one, and
// proto.Unmarshal would allocate.
const (
	algorithmTag = 1 << 3 // absent or 0: CRC32C
	sumTag       = 2 << 3
)

// appendSum appends the pb.Checksum of data, and its length.
func appendSum(b, data []byte) []byte {
	start := len(b)
	b = binary.AppendUvarint(append(b, sumTag), y.CalculateChecksum(data, pb.Checksum_CRC32C))
	return binary.BigEndian.AppendUint32(b, uint32(len(b)-start))
}

// checkSum compares data with an encoded pb.Checksum.
func checkSum(data, message []byte) error {
	var algorithm, sum uint64
	r := wire.NewReader(message)
	for r.Len() > 0 {
		switch r.Byte() {
		case algorithmTag:
			algorithm = r.Uvarint()
		case sumTag:
			sum = r.Uvarint()
		default:
			r.Fail("unknown field")
		}
	}
	switch a := pb.Checksum_Algorithm(algorithm); {
	case r.Err() != nil || algorithm > uint64(pb.Checksum_XXHash64):
		return errors.New("unreadable checksum")
	case y.CalculateChecksum(data, a) != sum:
		return errors.New("wrong checksum")
	case a != pb.Checksum_CRC32C:
		return version.Unknown("checksum algorithm %v", a)
	}
	return nil
}

// storedSumSlot is a field that we add to fb.BlockOffset, and that Badger ignores:
// the CRC32C of a compressed block as it is stored. Badger's checksum is inside the
// compression, and misses a flipped bit that happens to decode to the same bytes.
const storedSumSlot = 3

func storedSum(stored []byte) uint32 { return crc32.Checksum(stored, y.CastagnoliCrcTable) }

// handleSum returns a handle's storedSum, or 0 if it has none.
func handleSum(h *fb.BlockOffset) uint32 {
	const field = 4 + 2*storedSumSlot
	handle := h.Table()
	return handle.GetUint32Slot(field, 0)
}

// checkStoredSum compares a block with its handle's checksum, if that has one.
func checkStoredSum(h *fb.BlockOffset, stored []byte) error {
	if want := handleSum(h); want != 0 && want != storedSum(stored) {
		return errors.New("wrong checksum")
	}
	return nil
}
