package machine

import (
	"slices"
	"strings"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// CopyTally is a partial count of what a pull had brought when it was at a cursor.
type CopyTally struct {
	Until migrate.Cursor
	Bytes int64 // as Chunk.DataBytes counts them
	Done  bool

	step int    // the index in countedKinds
	next string // the place of the first row of that kind that is not counted
}

var countedKinds = []byte{dataRow, dbRow, elementRow}

// CountCopy continues a tally for about so many rows or bytes, whichever comes first. A key's
// row has the size of its elements, so only the elements of a partly copied key are read.
func (v *View) CountCopy(r Reader, s shard.ID, t *CopyTally, rows, bytes int) {
	for ; t.step < len(countedKinds); t.step++ {
		kind := contentKind(countedKinds[t.step])
		prefix := prefixOf(kind.tag, s, v.shards[s].birth)
		from := t.next
		if kind.tag == elementRow {
			if t.Until.Phase != migrate.Elements || len(t.Until.After) < hashLen {
				continue
			}
			from = max(from, t.Until.After[:hashLen])
		}
		t.next = ""
		r.Scan(prefix, append(slices.Clone(prefix), from...), func(row, value []byte) bool {
			place := row[prefixLen:]
			if !t.Until.Covers(kind.phase, place) {
				return false
			}
			if rows <= 0 || bytes <= 0 {
				t.next = string(place)
				return false
			}
			rows--
			bytes -= len(value)
			t.add(kind.tag, place, value)
			return true
		})
		if t.next != "" {
			return
		}
	}
	t.Done = true
}

func (t *CopyTally) add(tag byte, place, value []byte) {
	if tag == elementRow {
		t.Bytes += int64(len(place) - hashLen - idLen + len(value))
		return
	}
	if tag == dbRow {
		_, place, _ = databases.CutPrefix(place)
	}
	val, _ := kv.ReadValue(value) // ReadChunk has checked it.
	t.Bytes += int64(len(place)-hashLen) + bytesInRow(val)
	if val.Packed == nil && t.passedElements(place[:hashLen]) {
		t.Bytes += val.Bytes
	}
}

// passedElements says whether the cursor lies beyond all elements of the keys with a hash.
func (t *CopyTally) passedElements(hash []byte) bool {
	inside := t.Until.Phase == migrate.Elements && strings.HasPrefix(t.Until.After, string(hash))
	return !inside && t.Until.Covers(migrate.Elements, hash)
}
