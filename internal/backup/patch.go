package backup

import (
	"bytes"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
)

// keyedBytes is the size from which a collection is saved with sort keys, and then patched. A node
// infers from it how another has saved the parent, so it must never be lowered. A string with a
// single page is saved so too, because a change of its expiry leaves the page as it is.
const keyedBytes = 128 << 10

// inheritedBytes is the size from which a former standby patches a collection. Another cluster may have
// saved its last copy, and there it may have been somewhat smaller than keyedBytes.
const inheritedBytes = keyedBytes * 3 / 2

func (p Pin) isKeyed(db uint8, val kv.Value) bool {
	return p.Source.Patches && (val.Bytes >= keyedBytes || val.IsSinglePage()) && db != kv.FunctionDB
}

// value exports the rest of a changed key, as a patch if the parent has a copy that one can apply to.
// It returns false if the page is full before.
func (c comparison) value(db uint8, key []byte, old, val kv.Value) bool {
	if !c.parent.isKeyed(db, old) || !c.isKeyed(db, val) || !val.SharesRows(old) || kv.Expired(old, c.parent.View.Clock()) {
		return c.key(c.after, db, key, val)
	}
	if c.View.WasClosed(c.shard) && old.Bytes < inheritedBytes && !old.IsSinglePage() {
		return c.key(c.after, db, key, val)
	}
	name := kv.Key{DB: db, Name: string(key)}
	olderIntent, olderKnown := intentRows(c.parent.View, c.before, name)
	newerIntent, newerKnown := intentRows(c.View, c.after, name)
	if !olderKnown || !newerKnown {
		return c.key(c.after, db, key, val)
	}
	changed := c.View.Keyspace(changedReader{c.Rows, c.parent.Changed}, c.shard)
	stored := func(r kv.Range, fn func(sub, value []byte) bool) { changed.Elements(db, key, val, r, fn) }
	before := kv.Snapshot{View: c.before, DB: db, Key: key, Header: old}
	after := kv.Snapshot{View: c.after, DB: db, Key: key, Header: val}
	written := []kv.RowScan{stored, olderIntent, newerIntent}
	if val.IsSinglePage() && anyRow(written) { // A patch would be as large, and a restore would have to hold it.
		return c.key(c.after, db, key, val)
	}
	return c.patch(before, after, written)
}

func anyRow(scans []kv.RowScan) (found bool) {
	for _, scan := range scans {
		scan(kv.Range{}, func(_, _ []byte) bool {
			found = true
			return false
		})
	}
	return found
}

func (e *exporter) patch(before, after kv.Snapshot, written []kv.RowScan) bool {
	expireAt := e.View.Offset().ToWall(after.Header.ExpireAt)
	rec := Record{DB: after.DB, Key: after.Key, Type: after.Header.DumpType(), Form: Patch, ExpireAt: expireAt, Offset: e.at.Offset}
	if rec.Offset == 0 { // Every patch has this item, so that a change of the expiry alone makes a record.
		rec.AddKeyed(nil, after.Item(nil))
	}
	var next []byte
	kv.ChangedSubs(before, after, written, e.at.Items, func(sub []byte) bool {
		item := after.Item(sub)
		if !slices.EqualFunc(item, before.Item(sub), bytes.Equal) && !rec.AddKeyed(sub, item) {
			e.out = rec.Append(e.out)
			rec.Next()
		}
		if e.full() || e.late() {
			next = kv.Range{}.After(sub).From
		}
		return next == nil
	})
	if rec.Count > 0 {
		e.out = rec.Append(e.out)
	}
	e.at.Items = next
	e.at.Offset = 0
	if next != nil {
		e.at.Offset = rec.Offset + int64(rec.Count)
	}
	return next == nil
}

// intentRows returns the rows of a key that a committed intent has yet to write. They are not known
// for a transaction in parts, whose writes are not in memory.
func intentRows(v *machine.View, keys *machine.CommittedKeys, key kv.Key) (scan kv.RowScan, known bool) {
	var rows []kv.Element
	if keys.Locks(key) {
		for rec, op := range v.Transactions().Holders(key) {
			if rec.Part != 0 {
				return nil, false
			}
			if write := rec.Ops[op].Write; write != nil {
				rows = append(rows, write.Elements...)
			}
		}
	}
	slices.SortFunc(rows, func(a, b kv.Element) int { return bytes.Compare(a.Sub, b.Sub) })
	return func(r kv.Range, fn func(sub, value []byte) bool) {
		for _, row := range rows {
			if r.Contains(row.Sub) && !fn(row.Sub, row.Value) {
				return
			}
		}
	}, true
}

// changedReader makes the ascending scans of elements show the changed rows, also the deleted ones.
type changedReader struct {
	machine.Reader
	changed machine.ChangedRows
}

// ScanRange is what package machine reads elements with.
func (r changedReader) ScanRange(lo, hi []byte, _ bool, fn func(row, value []byte) bool) {
	shared := 0
	for shared < min(len(lo), len(hi)) && lo[shared] == hi[shared] {
		shared++
	}
	r.changed(lo[:shared:shared], lo, func(row, value []byte, _ bool) bool { return bytes.Compare(row, hi) < 0 && fn(row, value) })
}
