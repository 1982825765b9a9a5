package lualib

import (
	"errors"
	"math"

	"github.com/tinylib/msgp/msgp"
	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/sandbox"
)

const (
	maxPackDepth   = 16 // deeper tables become nil, as in Redis
	maxUnpackDepth = 1000
)

var errFormat = errors.New("unsupported type or too deeply nested")

type cmsgpack struct{ vm *sandbox.VM }

// OpenMsgpack adds the library cmsgpack.
func OpenMsgpack(vm *sandbox.VM) {
	m := cmsgpack{vm}
	vm.Library("cmsgpack", sandbox.Funcs{
		"pack":         m.pack,
		"unpack":       func(l *lua.LState) int { return m.unpack(l, math.MaxInt, 0) - 1 },
		"unpack_one":   func(l *lua.LState) int { return m.unpack(l, 1, sandbox.OptIntArg(l, 2, 0)) },
		"unpack_limit": func(l *lua.LState) int { return m.unpack(l, sandbox.IntArg(l, 2), sandbox.OptIntArg(l, 3, 0)) },
	})
}

func (m cmsgpack) pack(l *lua.LState) int {
	l.CheckAny(1)
	var b []byte
	for i := 1; i <= l.GetTop(); i++ {
		b = m.appendValue(b, l.Get(i), 0)
	}
	return sandbox.Return(l, lua.LString(b))
}

func (m cmsgpack) appendValue(b []byte, value lua.LValue, depth int) []byte {
	t, ok := value.(*lua.LTable)
	if !ok || depth == maxPackDepth {
		return m.vm.Append(b, string(packScalar(value)))
	}
	entries, last := shape(m.vm, t)
	header := msgp.AppendMapHeader
	if entries == last {
		header = msgp.AppendArrayHeader
	}
	b = m.vm.Append(b, string(header(nil, uint32(entries))))
	for key, item := range sandbox.Pairs(t) {
		if entries != last {
			b = m.appendValue(b, key, depth+1)
		}
		b = m.appendValue(b, item, depth+1)
	}
	return b
}

func packScalar(value lua.LValue) []byte {
	switch v := value.(type) {
	case lua.LString:
		return msgp.AppendString(nil, string(v))
	case lua.LBool:
		return msgp.AppendBool(nil, bool(v))
	case lua.LNumber:
		n := sandbox.Truncate(float64(v))
		if lua.LNumber(n) != v {
			return msgp.AppendFloat(nil, float64(v))
		} else if n < 0 {
			return msgp.AppendInt64(nil, n)
		}
		return msgp.AppendUint64(nil, uint64(n))
	}
	return msgp.AppendNil(nil)
}

// unpack returns the next offset, -1 at the end, and up to limit values.
func (m cmsgpack) unpack(l *lua.LState, limit, offset int) int {
	input := sandbox.StringArg(l, 1)
	if offset < 0 || offset > len(input) || limit < 0 {
		l.RaiseError("Invalid request to unpack with offset of %d and limit of %d.", offset, limit)
	}
	u := &unpacker{m.vm, l, m.vm.Append(nil, input[offset:])}
	l.SetTop(0)
	for l.Push(lua.LNumber(-1)); len(u.rest) > 0 && limit > 0; limit-- {
		l.Push(u.value(0))
	}
	if len(u.rest) > 0 {
		l.Replace(1, lua.LNumber(len(input)-len(u.rest)))
	}
	return l.GetTop()
}

type unpacker struct {
	vm   *sandbox.VM
	l    *lua.LState
	rest []byte
}

func (u *unpacker) check(err error) {
	if errors.Is(err, msgp.ErrShortBytes) {
		u.l.RaiseError("Missing bytes in input.")
	} else if err != nil {
		u.l.RaiseError("Bad data format in input.")
	}
}

func read[T any](u *unpacker, decode func([]byte) (T, []byte, error)) T {
	v, rest, err := decode(u.rest)
	u.check(err)
	u.rest = rest
	return v
}

func (u *unpacker) value(depth int) lua.LValue {
	if u.vm.Step(1); depth > maxUnpackDepth {
		u.check(errFormat)
	}
	switch msgp.NextType(u.rest) {
	case msgp.NilType:
		u.rest = u.rest[1:]
		return lua.LNil
	case msgp.BoolType:
		return lua.LBool(read(u, msgp.ReadBoolBytes))
	case msgp.IntType:
		return lua.LNumber(read(u, msgp.ReadInt64Bytes))
	case msgp.UintType:
		return lua.LNumber(read(u, msgp.ReadUint64Bytes))
	case msgp.Float32Type:
		return lua.LNumber(read(u, msgp.ReadFloat32Bytes))
	case msgp.Float64Type:
		return lua.LNumber(read(u, msgp.ReadFloat64Bytes))
	case msgp.ArrayType:
		t := u.vm.NewTable(1, 0)
		for i := range read(u, msgp.ReadArrayHeaderBytes) {
			u.vm.Set(u.l, t, lua.LNumber(i+1), u.value(depth+1))
		}
		return t
	case msgp.MapType:
		t := u.vm.NewTable(0, 1)
		for range read(u, msgp.ReadMapHeaderBytes) {
			u.vm.Set(u.l, t, u.value(depth+1), u.value(depth+1))
		}
		return t
	}
	return lua.LString(read(u, msgp.ReadStringBytes))
}
