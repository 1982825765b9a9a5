package dict

import (
	"math"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// Items is the codec of hashes and sets.
var Items = kv.ItemCodec{Dump: dumpEntry, Load: loadEntry, Remove: removeEntry}

func dumpEntry(c *kv.Collection, sub, value []byte) [][]byte {
	if sub[0] == timedRow && c.HasFieldTimes() {
		return dumpTimed(Dict{c}, sub, value)
	}
	if sub[0] != entryRow {
		return nil
	}
	if len(sub) < nameOffset {
		return c.Malformed()
	}
	value = Dict{c}.resolve(sub, value)
	name, number := Dict{c}.nameOf(sub), numberText(value)
	if c.Type == kv.Set {
		return [][]byte{name, number}
	}
	return [][]byte{name, payload(value), number}
}

func dumpTimed(d Dict, sub, row []byte) [][]byte {
	if RowExpiry(&d.Value, sub, row) == 0 {
		return d.Malformed()
	}
	f := d.timedField(d.nameOf(sub), sub, row)
	if !f.live {
		return nil
	}
	value := d.numbered(f)
	return [][]byte{f.name, payload(value), numberText(value), kv.IntText(d.Stage.ToWall(f.expiry))}
}

func numberText(value []byte) []byte { return kv.IntText(int64(min(sequence(value), math.MaxInt64))) }

// loadEntry takes an item without a number for the newest.
func loadEntry(c *kv.Collection, item [][]byte) bool {
	d := Dict{c}
	if c.Type == kv.Hash && len(item) == kv.TimedItemParts && c.Stage.Version >= version.FieldExpiry {
		return loadTimed(d, item)
	}
	name, value, rest := item[0], []byte(nil), item[1:]
	if c.Type == kv.Hash {
		if len(rest) == 0 {
			return false
		}
		value, rest = rest[0], rest[1:]
	}
	number, ok := int64(d.lastNumber()+1), true
	if len(rest) > 0 {
		number, ok = kv.ParseInt(rest[0])
	}
	if old := d.lookUp(name); old.sub != nil {
		d.remove(old)
	}
	d.store(field{name: name}, d.takeNumber(uint64(number)), value, 0)
	return ok && number >= 0 && len(rest) <= 1
}

// loadTimed loads a field with an expiry, unless that is over. Its number may be empty.
func loadTimed(d Dict, item [][]byte) bool {
	s, number := d.Stage, d.lastNumber()+1
	if len(item[2]) > 0 {
		number = uint64(s.IntFrom(item[2], 0, kv.TextBadItem))
	}
	expiry := min(s.ToLog(s.IntFrom(item[3], 1, kv.TextBadItem)), maxStoredTime)
	old := d.lookUp(item[0])
	if expiry > s.Now {
		d.store(old, d.takeNumber(number), item[1], expiry)
	} else if old.live {
		d.remove(old)
	}
	return !s.Failed()
}

func removeEntry(c *kv.Collection, sub, _ []byte) bool {
	d := Dict{c}
	if f := d.lookUp(d.nameOf(sub)); f.sub != nil {
		d.remove(f)
	}
	return true
}
