package script

import (
	"fmt"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/node/script/lua"
)

const (
	maxReply      = kv.MaxTxReply
	replyItemSize = 64
)

var errReply = fmt.Errorf("script's reply exceeds %d MiB or %d levels", maxReply>>20, kv.MaxDepth)

// tagged returns a table with one field, such as {ok = "OK"}.
func tagged(t *lua.Thread, tag string, value lua.Value) *lua.Table {
	tab := t.NewTable(0, 1)
	t.Set(tab, lua.String(tag), value)
	return tab
}

func errorField(v lua.Value) string {
	if tab, ok := v.(*lua.Table); ok {
		return textOrEmpty(tab.Get(lua.String("err")))
	}
	return ""
}

// toLua converts a command's reply by the protocol that the script chose.
func (in *interpreter) toLua(t *lua.Thread, r kv.Reply) lua.Value {
	if in.resp3 && (r.Kind == kv.Nil || r.Kind == kv.NilArray) {
		return nil
	} else if in.resp3 {
		if v := in.fromRESP3(t, r); v != nil {
			return v
		}
	}
	switch r.Kind {
	case kv.Nil, kv.NilArray:
		return lua.Bool(false)
	case kv.Int, kv.Bool:
		return lua.Number(r.Int)
	case kv.Bulk, kv.Double:
		t.ChargeData(len(r.Data))
		return lua.String(r.Data)
	case kv.Status:
		return tagged(t, "ok", t.Finish(r.Data))
	case kv.Error:
		return tagged(t, "err", t.Finish(r.Data))
	case kv.NestedMap:
		return in.pairs(t, r.Items)
	}
	return in.array(t, r.Items)
}

// fromRESP3 returns nil for a reply that is the same in both protocols.
func (in *interpreter) fromRESP3(t *lua.Thread, r kv.Reply) lua.Value {
	switch r.Kind {
	case kv.Bool:
		return lua.Bool(r.Int != 0)
	case kv.Double:
		f, _ := lua.ParseNumber(string(r.Data))
		return tagged(t, "double", lua.Number(f))
	case kv.Pairs:
		return in.pairs(t, r.Items)
	case kv.Map, kv.NestedMap:
		tab := t.NewGrownTable(0, len(r.Items)/2)
		for pair := range slices.Chunk(r.Items, 2) {
			t.Set(tab, in.toLua(t, pair[0]), in.toLua(t, pair[1]))
		}
		return tagged(t, "map", tab)
	case kv.SetOf:
		tab := t.NewGrownTable(0, len(r.Items))
		for _, item := range r.Items {
			t.Set(tab, in.toLua(t, item), lua.Bool(true))
		}
		return tagged(t, "set", tab)
	}
	return nil
}

func (in *interpreter) array(t *lua.Thread, items []kv.Reply) *lua.Table {
	tab := t.NewGrownTable(len(items), 0)
	for i, item := range items {
		t.SetItem(tab, i+1, in.toLua(t, item))
	}
	return tab
}

func (in *interpreter) pairs(t *lua.Thread, items []kv.Reply) *lua.Table {
	tab := t.NewGrownTable(len(items)/2, 0)
	for i := range len(items) / 2 {
		t.SetItem(tab, i+1, in.array(t, items[2*i:2*i+2]))
	}
	return tab
}

func (in *interpreter) growReply(t *lua.Thread, bytes, depth int) {
	if in.replySize += bytes; in.replySize > maxReply || depth >= kv.MaxDepth {
		t.Abort(errReply)
	}
	t.ChargeData(bytes)
}

// toReply converts what a script returns.
func (in *interpreter) toReply(t *lua.Thread, value lua.Value, depth int) (r kv.Reply) {
	switch v := value.(type) {
	case lua.String:
		r = kv.BulkReply([]byte(v))
	case lua.Number:
		r = kv.IntReply(lua.Truncate(float64(v)))
	case lua.Bool:
		if v {
			r = kv.IntReply(1)
		}
		if in.resp3 {
			r.Kind = kv.Bool
		}
	case *lua.Table:
		in.growReply(t, 0, depth)
		r = in.tableReply(t, v, depth+1)
	}
	in.growReply(t, replyItemSize+len(r.Data), depth)
	return r
}

func doubleText(f float64) []byte {
	if math.IsNaN(f) {
		return []byte("nan")
	} else if f == 0 {
		return []byte(lua.Text(lua.Number(f))) // with its sign
	}
	return numberArgument(f)
}

var textTags = []struct {
	name string
	kind kv.Kind
}{{"err", kv.Error}, {"ok", kv.Status}, {"big_number", kv.Bulk}}

func (in *interpreter) tableReply(t *lua.Thread, tab *lua.Table, depth int) kv.Reply {
	for _, tag := range textTags {
		if text, ok := tab.Get(lua.String(tag.name)).(lua.String); ok {
			return kv.Reply{Kind: tag.kind, Data: []byte(text)}
		}
	}
	if f, ok := tab.Get(lua.String("double")).(lua.Number); ok {
		return kv.Reply{Kind: kv.Double, Data: doubleText(float64(f))}
	}
	if verbatim, ok := tab.Get(lua.String("verbatim_string")).(*lua.Table); ok {
		return in.toReply(t, verbatim.Get(lua.String("string")), depth)
	}
	var items []kv.Reply
	if entries, ok := tab.Get(lua.String("map")).(*lua.Table); ok {
		for key, value := range t.Pairs(entries) {
			items = append(items, in.toReply(t, key, depth), in.toReply(t, value, depth))
		}
		return kv.Reply{Kind: kv.Map, Items: items}
	}
	if members, ok := tab.Get(lua.String("set")).(*lua.Table); ok {
		for key := range t.Pairs(members) {
			items = append(items, in.toReply(t, key, depth))
		}
		return kv.Reply{Kind: kv.SetOf, Items: items}
	}
	for i := 1; tab.Item(i) != nil; i++ {
		items = append(items, in.toReply(t, tab.Item(i), depth))
	}
	return kv.Reply{Kind: kv.Array, Items: items}
}
