package machine_test

import (
	"strings"

	"github.com/tidwall/btree/v2"
)

// treeRows is a machine.Tx for many rows. It keeps what the written ones held before.
type treeRows struct {
	tree   btree.Map[string, []byte]
	before map[string]storedRow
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

func (t *treeRows) Get(row []byte) ([]byte, bool) { return t.tree.Lookup(string(row)) }

func (t *treeRows) Put(row, value []byte) {
	old, exists := t.tree.Set(string(row), value)
	t.keep(row, old, exists)
}

func (t *treeRows) Delete(row []byte) {
	old, exists := t.tree.Delete(string(row))
	t.keep(row, old, exists)
}

func (t *treeRows) Scan(prefix, from []byte, fn func(row, value []byte) bool) {
	t.tree.Ascend(max(string(prefix), string(from)))(func(row string, value []byte) bool {
		return strings.HasPrefix(row, string(prefix)) && fn([]byte(row), value)
	})
}

func (t *treeRows) ScanRange(lo, hi []byte, reverse bool, fn func(row, value []byte) bool) {
	if reverse {
		t.tree.Descend(string(hi))(func(row string, value []byte) bool {
			return row == string(hi) || row >= string(lo) && fn([]byte(row), value)
		})
		return
	}
	t.tree.Ascend(string(lo))(func(row string, value []byte) bool { return row < string(hi) && fn([]byte(row), value) })
}
