package backup

import (
	"hash/maphash"

	"shardkv/internal/kv"
)

var digestSeed = maphash.MakeSeed()

// Digest stands for a key's value and expiry, within one process. It leaves out the order in which
// fields and members were added, and the fields that have expired.
type Digest struct {
	Type         kv.Type
	ExpireAt     int64
	Items, Bytes int64
	Metadata     int64 // those of a stream's items that are not entries
	sum          uint64
}

// Add adds the next item of kv.DumpFrom, unless it has expired by a time.
func (d *Digest) Add(item [][]byte, now int64) {
	rec := Record{Type: d.Type}
	if kv.Expired(kv.Value{ExpireAt: rec.FieldExpiry(item)}, now) {
		return
	}
	d.add(item, uint64(d.Items))
}

// DigestOfItem returns what an item adds to a digest, if its sort key takes the place of its index.
func DigestOfItem(t kv.Type, sortKey []byte, item [][]byte) Digest {
	d := Digest{Type: t}
	d.add(item, maphash.Bytes(digestSeed, sortKey))
	return d
}

// Include adds the items of another digest, or with the sign -1 takes them out.
func (d *Digest) Include(other Digest, sign int64) {
	d.Items += sign * other.Items
	d.Metadata += sign * other.Metadata
	d.Bytes += sign * other.Bytes
	d.sum += uint64(sign) * other.sum
}

func (d *Digest) add(item [][]byte, position uint64) {
	var hash uint64
	if d.Type == kv.List { // the items of other types say where they belong
		hash = position
	}
	for i, part := range item {
		if isOrdinal := d.Type == kv.Hash && i == 2 || d.Type == kv.Set && i == 1; !isOrdinal {
			hash = maphash.Comparable(digestSeed, [2]uint64{hash, maphash.Bytes(digestSeed, part)})
			d.Bytes += int64(len(part))
		}
	}
	d.sum += hash
	d.Items++
	if d.Type == kv.Stream && len(item) > 0 && string(item[0]) != "entry" {
		d.Metadata++
	}
}

// AddRecord adds the next record of a key. One that begins a key starts the digest anew.
func (d *Digest) AddRecord(rec Record, now int64) error {
	if rec.Offset == 0 {
		*d = Digest{Type: rec.Type, ExpireAt: rec.ExpireAt}
	}
	items, err := rec.DecodeItems()
	for _, item := range items {
		d.Add(item, now)
	}
	return err
}
