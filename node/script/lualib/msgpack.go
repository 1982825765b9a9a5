package lualib

import (
	"errors"

	"github.com/tinylib/msgp/msgp"
	"shardkv/node/script/lua"
)

const (
	maxPackDepth   = 16 // deeper tables become nil, as in Redis
	maxUnpackDepth = 1000
)

var errFormat = errors.New("unsupported type or too deeply nested")

// Decoded is told of the values that a script has decoded from so many bytes.
type Decoded func(t *lua.Thread, bytes int, values ...lua.Value)

// OpenMsgpack adds the library cmsgpack.
func OpenMsgpack(vm *lua.VM, decoded Decoded) {
	unpackAll := func(t *lua.Thread) int {
		bytes := len(t.StringArg(1))
		n := unpackValues(t, 0, 0)
		decoded(t, bytes, t.Results(n)...)
		return n
	}
	lib := vm.Library("cmsgpack", lua.Funcs{
		"pack":         packValues,
		"unpack":       unpackAll,
		"unpack_one":   func(t *lua.Thread) int { return unpackValues(t, 1, t.OptIntArg(2, 0)) },
		"unpack_limit": func(t *lua.Thread) int { return unpackValues(t, t.IntArg(2), t.OptIntArg(3, 0)) },
	})
	lib.Define("_NAME", lua.String("cmsgpack"))
	lib.Define("_VERSION", lua.String("lua-cmsgpack 0.4.0"))
}

func packValues(t *lua.Thread) int {
	t.AnyArg(1)
	t.Recurse(maxPackDepth)
	var b []byte
	for i := 1; i <= t.NumArgs(); i++ {
		b = packValue(t, b, t.Arg(i), 0)
	}
	return t.Return(t.Finish(b))
}

func packValue(t *lua.Thread, b []byte, value lua.Value, depth int) []byte {
	tab, ok := value.(*lua.Table)
	if !ok || depth == maxPackDepth {
		return t.Append(b, string(packScalar(value)))
	}
	entries, last := shape(t, tab)
	if entries == last {
		b = t.Append(b, string(msgp.AppendArrayHeader(nil, uint32(entries))))
		for i := range entries {
			b = packValue(t, b, tab.Item(i+1), depth+1)
		}
		return b
	}
	b = t.Append(b, string(msgp.AppendMapHeader(nil, uint32(entries))))
	for key, item := range t.Pairs(tab) {
		b = packValue(t, packValue(t, b, key, depth+1), item, depth+1)
	}
	return b
}

func packScalar(value lua.Value) []byte {
	switch v := value.(type) {
	case lua.String:
		return msgp.AppendString(nil, string(v))
	case lua.Bool:
		return msgp.AppendBool(nil, bool(v))
	case lua.Number:
		n := lua.Truncate(float64(v))
		if lua.Number(n) != v {
			return msgp.AppendFloat(nil, float64(v))
		} else if n < 0 {
			return msgp.AppendInt64(nil, n)
		}
		return msgp.AppendUint64(nil, uint64(n))
	}
	return msgp.AppendNil(nil)
}

// unpackValues returns the next offset, -1 at the end, and up to limit values. Without a limit
// and an offset, it returns all values and nothing else.
func unpackValues(t *lua.Thread, limit, offset int) (n int) {
	input := t.StringArg(1)
	if offset < 0 || offset > len(input) || limit < 0 {
		t.Errorf("Invalid request to unpack with offset of %d and limit of %d.", offset, limit)
	}
	u, all := &unpacker{t: t, rest: input[offset:]}, limit == 0 && offset == 0
	for t.Return(lua.Number(-1)); len(u.rest) > 0 && (all || n < limit); n++ {
		t.Push(u.value(0))
	}
	if all {
		return n
	}
	if len(u.rest) > 0 {
		t.Results(n + 1)[0] = lua.Number(len(input) - len(u.rest))
	}
	return n + 1
}

type unpacker struct {
	t      *lua.Thread
	rest   string
	buffer [msgp.Int64Size]byte
}

// head returns enough of the input for any number or header. A copy of all of it would make a
// loop over unpack_one quadratic.
func (u *unpacker) head() []byte { return u.buffer[:copy(u.buffer[:], u.rest)] }

func (u *unpacker) take(n int) string {
	if n > len(u.rest) {
		u.check(msgp.ErrShortBytes)
	}
	taken := u.rest[:n]
	u.rest = u.rest[n:]
	return taken
}

// text reads a string. The library cannot read its header alone.
func (u *unpacker) text() lua.Value {
	const fixstr, str8, str32 = 0xa0, 0xd9, 0xdb
	length := 0
	switch tag := u.take(1)[0]; {
	case tag&0xe0 == fixstr:
		length = int(tag - fixstr)
	case tag >= str8 && tag <= str32:
		for _, b := range []byte(u.take(1 << (tag - str8))) {
			length = length<<8 | int(b)
		}
	default:
		u.check(errFormat)
	}
	return u.t.NewString(u.take(length))
}

func (u *unpacker) check(err error) {
	if errors.Is(err, msgp.ErrShortBytes) {
		u.t.Errorf("Missing bytes in input.")
	} else if err != nil {
		u.t.Errorf("Bad data format in input.")
	}
}

func read[T any](u *unpacker, decode func([]byte) (T, []byte, error)) T {
	head := u.head()
	v, rest, err := decode(head)
	u.check(err)
	u.take(len(head) - len(rest))
	return v
}

func (u *unpacker) value(depth int) lua.Value {
	u.t.Recurse(depth)
	if u.t.Step(1); depth > maxUnpackDepth {
		u.check(errFormat)
	}
	switch msgp.NextType(u.head()) {
	case msgp.NilType:
		u.rest = u.rest[1:]
		return nil
	case msgp.BoolType:
		return lua.Bool(read(u, msgp.ReadBoolBytes))
	case msgp.IntType:
		return lua.Number(read(u, msgp.ReadInt64Bytes))
	case msgp.UintType:
		return lua.Number(int64(read(u, msgp.ReadUint64Bytes))) // Redis reads it as signed
	case msgp.Float32Type:
		return lua.Number(read(u, msgp.ReadFloat32Bytes))
	case msgp.Float64Type:
		return lua.Number(read(u, msgp.ReadFloat64Bytes))
	case msgp.ArrayType:
		tab := u.t.NewTable(0, 0)
		for i := range read(u, msgp.ReadArrayHeaderBytes) {
			u.t.Set(tab, lua.Number(i+1), u.value(depth+1))
		}
		return tab
	case msgp.MapType:
		tab := u.t.NewTable(0, 0)
		for range read(u, msgp.ReadMapHeaderBytes) {
			u.t.Set(tab, u.value(depth+1), u.value(depth+1))
		}
		return tab
	}
	return u.text()
}
