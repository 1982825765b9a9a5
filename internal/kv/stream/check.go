package stream

import "shardkv/internal/kv"

// Check is the kv.Check of streams. A group or a consumer adds a hash of itself for each row that
// it counts, and each such row subtracts it. So any number of them fit in one sum.
func Check(c *kv.Collection, rows kv.Rows) bool {
	x := streamOf(c)
	var entries, groups int64
	var unmatched uint64
	for sub, value := range rows {
		if !validSub(sub) {
			return false
		}
		switch sub[0] {
		case streamEntryRow:
			if x.validFields(sub, value) == nil || idOf(sub).less(x.first) {
				return false
			}
			entries++
		case groupRow:
			g := x.decodeGroup(sub[1:], value)
			unmatched += uint64(g.consumers) * kv.Hash48(serialPrefix(consumerRow, g.serial))
			unmatched += uint64(g.pending) * kv.Hash48(serialPrefix(deliveryRow, g.serial))
			groups++
		case consumerRow:
			m := decodeConsumer(sub[serialPrefixLen:], value)
			unmatched -= kv.Hash48(sub[:serialPrefixLen])
			unmatched += uint64(m.pending) * consumerHash(serialOf(sub), m.name)
		case deliveryRow:
			unmatched -= kv.Hash48(sub[:serialPrefixLen])
			unmatched -= consumerHash(serialOf(sub), decodeDelivery(idOf(sub), value).consumer)
		}
	}
	return entries == x.Len && groups == x.groups && unmatched == 0
}

func consumerHash(serial uint64, name []byte) uint64 { return kv.Mix(serial + kv.Hash48(name)) }

// validSub says whether a stream can have a subkey.
func validSub(sub []byte) bool {
	switch sub[0] {
	case streamEntryRow:
		return len(sub) == 1+idLen
	case groupRow:
		return len(sub) <= 1+maxStreamName
	case consumerRow:
		return len(sub) >= serialPrefixLen && len(sub) <= serialPrefixLen+maxStreamName
	}
	return sub[0] == deliveryRow && len(sub) == serialPrefixLen+idLen
}

// validFields returns the fields and values in the row of an entry, or nil if the stream cannot have it.
func (x *stream) validFields(sub, value []byte) [][]byte {
	fields, ok := kv.ReadItem(value)
	if !ok || len(fields) < 2 || x.last.less(idOf(sub)) {
		return nil
	}
	return fields
}
