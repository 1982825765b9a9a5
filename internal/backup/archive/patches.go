package archive

import (
	"bytes"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

// patches holds those of a chain on disk, until a restore reaches the whole copies that they apply to.
type patches struct {
	temp tempFile
	keys map[kv.Key]*patchedKey
}

// patchedKey has the newest patches of a key, back to a whole copy.
// One more field would exceed the memory that the manual allows for a key.
type patchedKey struct {
	last     run
	expireAt int64 // by the newest patch
	file     *file // that has the oldest patch
	base     int64 // the number of the point with the copy, once it is found
}

// gather must be given the records of a chain from the newest point to the oldest.
func (p *patches) gather(s Storage, point int64, from *file, rec backup.Record) error {
	k := p.keys[kv.Key{DB: rec.DB, Name: string(rec.Key)}]
	if k == nil && rec.Form == backup.Patch {
		k = &patchedKey{expireAt: rec.ExpireAt}
		p.keys[rec.Name()] = k
	}
	switch {
	case k == nil || k.base != 0:
		return nil
	case rec.Form == backup.Patch:
		k.file = from
		return k.last.add(&p.temp, point, rec)
	case rec.Form == backup.Keyed:
		k.base = point
		return nil
	}
	return noBaseError(s, k.file.Name, rec.Name())
}

// check follows the last call of gather. Of several faults it always names the same, in the oldest file.
func (p *patches) check(s Storage) (first error) {
	for name, k := range p.keys {
		if k.base != 0 {
			continue
		}
		if err := noBaseError(s, k.file.Name, name); first == nil || err.Error() < first.Error() {
			first = err
		}
	}
	return first
}

func noBaseError(s Storage, file string, key kv.Key) error {
	return damageError{s.path(file), "has a patch for the key " + key.Quoted() + ", of which the earlier points have no copy"}
}

// patcher turns keyed copies and their patches into the plain records that a full backup would have.
type patcher struct {
	*patches
	emit func(file int, rec backup.Record) error

	file    int // of the latest record of the copy
	pending runMerge
	out     backup.Record
}

// add takes the next record that counts. It passes a plain one on.
func (p *patcher) add(point int64, file int, rec backup.Record) error {
	if rec.Offset == 0 {
		if err := p.endKey(); err != nil {
			return err
		}
	}
	if rec.Form == backup.Plain {
		return p.emit(file, rec)
	}
	p.file = file
	items, err := rec.DecodeItems()
	if err == nil && rec.Offset == 0 {
		err = p.beginKey(point, rec)
	}
	for i := 0; i < len(items) && err == nil; i++ {
		err = p.merge(items[i][0], items[i][1:])
	}
	return err
}

func (p *patcher) beginKey(point int64, rec backup.Record) (err error) {
	p.out = backup.Record{DB: rec.DB, Key: bytes.Clone(rec.Key), Type: rec.Type, ExpireAt: rec.ExpireAt, Items: p.out.Items}
	if k := p.keys[rec.Name()]; k != nil && k.base == point {
		p.out.ExpireAt = k.expireAt
		p.pending, err = mergeRuns(&p.temp, k.last)
	}
	return err
}

// merge puts out what the patches have before an item of the copy, and then that or its replacement.
func (p *patcher) merge(sortKey []byte, item [][]byte) error {
	for len(p.pending) > 0 && bytes.Compare(p.pending.lowest(), sortKey) <= 0 {
		replaced := bytes.Equal(p.pending.lowest(), sortKey)
		if err := p.putPending(); err != nil || replaced {
			return err
		}
	}
	return p.put(item)
}

func (p *patcher) putPending() error {
	var newest itemVersion
	err := p.pending.next(func(v itemVersion) {
		if v.point > newest.point {
			newest = v
		}
	})
	if err != nil {
		return err
	}
	return p.put(newest.item)
}

func (p *patcher) put(item [][]byte) error {
	if len(item) == 0 || p.out.Add(item) {
		return nil
	}
	return p.flush()
}

func (p *patcher) flush() error {
	if p.out.Count == 0 {
		return nil
	}
	defer p.out.Next()
	return p.emit(p.file, p.out)
}

// endKey must also follow the last record.
func (p *patcher) endKey() error {
	for len(p.pending) > 0 {
		if err := p.putPending(); err != nil {
			return err
		}
	}
	return p.flush()
}
