package list

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/rank"
)

// Check is the kv.Check of lists.
func Check(c *kv.Collection, rows kv.Rows) bool {
	l := List{c}
	head, tail := l.bounds()
	positions := kv.Range{From: listSub(head), To: listSub(tail)}
	var elements int64
	for sub := range rows {
		if sub[0] == rank.NodeRow {
			continue
		}
		if len(sub) != subLen || !positions.Contains(sub) {
			return false
		}
		elements++
	}
	return elements == l.Len && (!l.indexed() || l.tree().Whole())
}
