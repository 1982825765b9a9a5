package machine

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Tally is a partial count of a shard's keys. Keys are stored in hash order, so
// those counted so far are a uniform sample of the shard.
type Tally struct {
	Keys, Bytes int64   // Bytes: of keys and values
	Expiring    int64   // keys with an expiry time
	MeanExpiry  int64   // of those, ms
	Largest     int64   // bytes of the largest key and value
	Fraction    float64 // of the hash space that is counted; 1 when complete
	next        string  // place of the first row that is not counted
}

// Count continues a tally for about so many rows or bytes, whichever comes first.
// Unlike Walk it also reads a frozen shard.
func (v *View) Count(r Reader, s shard.ID, t *Tally, rows, bytes int) {
	prefix := prefixOf(dataRow, s, v.shards[s].birth)
	t.Fraction = 1
	r.Scan(prefix, append(slices.Clone(prefix), t.next...), func(row, value []byte) bool {
		place := row[prefixLen:]
		if rows <= 0 || bytes <= 0 {
			t.next, t.Fraction = string(place), fractionBefore(place)
			return false
		}
		rows, bytes = rows-1, bytes-len(value)
		if val, ok := readValue(r, row, value); ok && !kv.Expired(val, v.clock) {
			n := int64(len(place) - hashLen + len(val.Data))
			t.Keys, t.Bytes, t.Largest = t.Keys+1, t.Bytes+n, max(t.Largest, n)
			if val.ExpireAt != 0 {
				t.Expiring++
				t.MeanExpiry += (val.ExpireAt - t.MeanExpiry) / t.Expiring
			}
		}
		return true
	})
}

func fractionBefore(place []byte) float64 { return float64(placeHash(place)) / (1 << hashBits) }

// FractionCopied estimates how much of a shard lies before the cursor of a pull.
func FractionCopied(c migrate.Cursor) float64 {
	switch {
	case c.Phase != migrate.Data:
		return 1
	case len(c.After) < hashLen:
		return 0
	}
	return fractionBefore([]byte(c.After))
}

// DataBytes returns the bytes of the chunk's keys and values, as a Tally counts them.
func (c Chunk) DataBytes() (n int64) {
	for _, row := range c.Rows {
		val, _ := kv.ReadValue(row.Value) // ReadChunk has checked it
		n += int64(len(row.Place) - hashLen + len(val.Data))
	}
	return n
}

// KeySize returns the shard of a row and about the bytes that a Tally counts for it;
// 0 bytes if the row holds no key.
func KeySize(row, value []byte) (shard.ID, int64) {
	if row[0] != dataRow {
		return 0, 0
	}
	return shard.ID(binary.BigEndian.Uint16(row[1:])), int64(len(row) - prefixLen - hashLen + len(value))
}
