package script

import (
	"strconv"

	"shardkv/internal/kv"
	"shardkv/node/script/lua"
)

const (
	// minDecoded is the size in bytes below which a text holds too few names to read ahead.
	minDecoded = 256
	minNames   = 16
	// namesDepth is how deep in a decoded value a list of names is looked for.
	namesDepth = 3
)

// decoded tells Input.Expect of the lists in values that a script has decoded from so many bytes.
func (in *interpreter) decoded(t *lua.Thread, bytes int, values ...lua.Value) {
	if in.Expect == nil || bytes < minDecoded {
		return
	}
	in.expectNames(t, values)
	for _, v := range values[:min(len(values), minNames)] {
		in.findLists(t, v, namesDepth)
	}
}

func (in *interpreter) findLists(t *lua.Thread, v lua.Value, depth int) {
	table, ok := v.(*lua.Table)
	if !ok || depth == 0 {
		return
	}
	var items []lua.Value
	for key, value := range t.Pairs(table) {
		if _, named := key.(lua.String); named {
			items = append(items, key)
		} else {
			items = append(items, value)
		}
		if len(items) < minNames {
			in.findLists(t, value, depth-1)
		} else if len(items) == kv.MaxTxKeys {
			break
		}
	}
	in.expectNames(t, items)
}

func (in *interpreter) expectNames(t *lua.Thread, items []lua.Value) {
	if len(items) < minNames {
		return
	}
	list := make([]kv.Reply, min(len(items), kv.MaxTxKeys))
	for i := range list {
		list[i] = kv.BulkReply(nameIn(t, items[i]))
	}
	in.Expect(kv.ArrayOf(list...))
}

// nameIn returns the part of an item that a key may be named after: of a record, its first text.
func nameIn(t *lua.Thread, item lua.Value) []byte {
	const longestName = 1024
	switch v := item.(type) {
	case lua.String:
		return []byte(v[:min(len(v), longestName)])
	case lua.Number:
		return strconv.AppendFloat(nil, float64(v), 'g', 14, 64) // as Lua joins it to a string
	case *lua.Table:
		for _, field := range t.Pairs(v) {
			if _, ok := field.(lua.String); ok {
				return nameIn(t, field)
			}
		}
	}
	return nil
}
