package machine_test

import (
	"strings"

	"github.com/google/btree"
)

// treeRows is a machine.Tx for many rows. It keeps what the written ones held before.
type treeRows struct {
	tree   *btree.BTreeG[treeRow]
	before map[string]storedRow
}

type treeRow struct {
	key   string
	value []byte
}

func newTreeRows() *treeRows {
	return &treeRows{tree: btree.NewG(16, func(a, b treeRow) bool { return a.key < b.key })}
}

type storedRow struct {
	value  []byte
	exists bool
}

func (t *treeRows) keep(row, value []byte, exists bool) {
	if _, kept := t.before[string(row)]; !kept {
		t.before[string(row)] = storedRow{value, exists}
	}
}

func (t *treeRows) Get(row []byte) ([]byte, bool) {
	r, exists := t.tree.Get(treeRow{key: string(row)})
	return r.value, exists
}

func (t *treeRows) Put(row, value []byte) {
	old, exists := t.tree.ReplaceOrInsert(treeRow{string(row), value})
	t.keep(row, old.value, exists)
}

func (t *treeRows) Delete(row []byte) {
	old, exists := t.tree.Delete(treeRow{key: string(row)})
	t.keep(row, old.value, exists)
}

func (t *treeRows) Scan(prefix, from []byte, fn func(row, value []byte) bool) {
	t.tree.AscendGreaterOrEqual(treeRow{key: max(string(prefix), string(from))}, func(r treeRow) bool {
		return strings.HasPrefix(r.key, string(prefix)) && fn([]byte(r.key), r.value)
	})
}

func (t *treeRows) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	if reverse {
		t.tree.DescendLessOrEqual(treeRow{key: string(hi)}, func(r treeRow) bool {
			return r.key == string(hi) || r.key >= string(lo) && fn([]byte(r.key), r.value)
		})
		return
	}
	t.tree.AscendRange(treeRow{key: string(lo)}, treeRow{key: string(hi)}, func(r treeRow) bool { return fn([]byte(r.key), r.value) })
}
