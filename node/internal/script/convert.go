package script

import (
	"fmt"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"shardkv/internal/kv"
	"shardkv/internal/kv/zset"
	"shardkv/node/internal/script/sandbox"
)

const (
	maxReply      = 32 << 20
	replyItemSize = 64
)

var errReply = fmt.Errorf("script's reply exceeds %d MiB or %d levels", maxReply>>20, kv.MaxDepth)

// tagged returns a table with one field, such as {ok = "OK"}.
func (in *interpreter) tagged(tag string, value lua.LValue) *lua.LTable {
	t := in.NewTable(0, 1)
	t.RawSetString(tag, value)
	return t
}

func errorField(v lua.LValue) string {
	if t, ok := v.(*lua.LTable); ok {
		return lua.LVAsString(t.RawGetString("err"))
	}
	return ""
}

// toLua converts a command's reply by the protocol that the script chose.
func (in *interpreter) toLua(r kv.Reply) lua.LValue {
	if in.Charge(len(r.Data)); in.resp3 {
		if v := in.fromRESP3(r); v != nil {
			return v
		}
	}
	switch r.Kind {
	case kv.Nil, kv.NilArray:
		return lua.LFalse
	case kv.Int, kv.Bool:
		return lua.LNumber(r.Int)
	case kv.Bulk, kv.Double:
		return lua.LString(r.Data)
	case kv.Status:
		return in.tagged("ok", lua.LString(r.Data))
	case kv.Error:
		return in.tagged("err", lua.LString(r.Data))
	case kv.NestedMap:
		return in.pairs(r.Items)
	}
	return in.array(r.Items)
}

// fromRESP3 returns nil for a reply that is the same in both protocols.
func (in *interpreter) fromRESP3(r kv.Reply) lua.LValue {
	switch r.Kind {
	case kv.Nil, kv.NilArray:
		return lua.LNil
	case kv.Bool:
		return lua.LBool(r.Int != 0)
	case kv.Double:
		f, _ := sandbox.ParseNumber(string(r.Data))
		return in.tagged("double", lua.LNumber(f))
	case kv.Pairs:
		return in.pairs(r.Items)
	case kv.Map, kv.NestedMap:
		t := in.NewTable(0, len(r.Items)/2)
		for pair := range slices.Chunk(r.Items, 2) {
			t.RawSet(in.toLua(pair[0]), in.toLua(pair[1]))
		}
		return in.tagged("map", t)
	case kv.SetOf:
		t := in.NewTable(0, len(r.Items))
		for _, item := range r.Items {
			t.RawSet(in.toLua(item), lua.LTrue)
		}
		return in.tagged("set", t)
	}
	return nil
}

func (in *interpreter) array(items []kv.Reply) *lua.LTable {
	t := in.NewTable(len(items), 0)
	for i, item := range items {
		t.RawSetInt(i+1, in.toLua(item))
	}
	return t
}

func (in *interpreter) pairs(items []kv.Reply) *lua.LTable {
	t := in.NewTable(len(items)/2, 0)
	for pair := range slices.Chunk(items, 2) {
		t.Append(in.array(pair))
	}
	return t
}

func (in *interpreter) growReply(bytes, depth int) {
	if in.replySize += bytes; in.replySize > maxReply || depth >= kv.MaxDepth {
		in.Abort(errReply)
	}
	in.Charge(bytes)
}

// toReply converts what a script returns.
func (in *interpreter) toReply(value lua.LValue, depth int) (r kv.Reply) {
	switch v := value.(type) {
	case lua.LString:
		r = kv.BulkReply([]byte(v))
	case lua.LNumber:
		r = kv.IntReply(sandbox.Truncate(float64(v)))
	case lua.LBool:
		if v {
			r = kv.IntReply(1)
		}
		if in.resp3 {
			r.Kind = kv.Bool
		}
	case *lua.LTable:
		in.growReply(0, depth)
		r = in.tableReply(v, depth+1)
	}
	in.growReply(replyItemSize+len(r.Data), depth)
	return r
}

var textTags = []struct {
	name string
	kind kv.Kind
}{{"err", kv.Error}, {"ok", kv.Status}, {"big_number", kv.Bulk}}

func (in *interpreter) tableReply(t *lua.LTable, depth int) kv.Reply {
	for _, tag := range textTags {
		if text, ok := t.RawGetString(tag.name).(lua.LString); ok {
			return kv.Reply{Kind: tag.kind, Data: []byte(text)}
		}
	}
	if f, ok := t.RawGetString("double").(lua.LNumber); ok {
		return kv.Reply{Kind: kv.Double, Data: zset.FormatDouble(float64(f))}
	}
	if verbatim, ok := t.RawGetString("verbatim_string").(*lua.LTable); ok {
		return in.toReply(verbatim.RawGetString("string"), depth)
	}
	var items []kv.Reply
	if entries, ok := t.RawGetString("map").(*lua.LTable); ok {
		for key, value := range sandbox.Pairs(entries) {
			items = append(items, in.toReply(key, depth), in.toReply(value, depth))
		}
		return kv.Reply{Kind: kv.Map, Items: items}
	}
	if members, ok := t.RawGetString("set").(*lua.LTable); ok {
		for key := range sandbox.Pairs(members) {
			items = append(items, in.toReply(key, depth))
		}
		return kv.Reply{Kind: kv.SetOf, Items: items}
	}
	for i := 1; t.RawGetInt(i) != lua.LNil; i++ {
		items = append(items, in.toReply(t.RawGetInt(i), depth))
	}
	return kv.Reply{Kind: kv.Array, Items: items}
}
