package lualib

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/sandbox"
)

var fieldSizes = map[byte]int{'x': 1, 'c': 1, 's': 0, 'b': 1, 'B': 1, 'h': 2, 'H': 2, 'i': 4, 'I': 4, 'l': 8, 'L': 8, 'T': 8, 'f': 4, 'd': 8}

// field is an item of a format.
type field struct {
	code      byte
	size      int // 0: that of the value
	bigEndian bool
}

type structs struct{ vm *sandbox.VM }

// OpenStruct adds the library struct, without alignment and integers beyond 8 bytes.
func OpenStruct(vm *sandbox.VM) {
	s := structs{vm}
	vm.Library("struct", sandbox.Funcs{"pack": s.pack, "unpack": s.unpack, "size": s.size})
}

// fields parses the format in the first argument.
func (s structs) fields(l *lua.LState) iter.Seq[field] {
	return func(yield func(field) bool) {
		var f field
		for format := sandbox.StringArg(l, 1); format != ""; s.vm.Step(1) {
			if f.code, format = format[0], format[1:]; strings.IndexByte("<> ", f.code) >= 0 {
				f.bigEndian = f.code == '>' || f.code == ' ' && f.bigEndian
				continue
			}
			size, ok := fieldSizes[f.code]
			if rest := strings.TrimLeft(format, "0123456789"); len(rest) < len(format) {
				size, _ = strconv.Atoi(format[:len(format)-len(rest)])
				format, ok = rest, f.code == 'c' && size <= sandbox.MaxString || (f.code == 'i' || f.code == 'I') && size >= 1 && size <= 8
			}
			if !ok {
				l.RaiseError("invalid format option '%c'", f.code)
			}
			if f.size = size; !yield(f) {
				return
			}
		}
	}
}

func (s structs) size(l *lua.LState) int {
	total := 0
	for f := range s.fields(l) {
		if total += f.size; f.size == 0 {
			l.ArgError(1, "an option has no fixed size")
		}
	}
	return sandbox.Return(l, lua.LNumber(total))
}

func (s structs) pack(l *lua.LState) int {
	b, arg := []byte(nil), 1
	for f := range s.fields(l) {
		if f.code != 'x' {
			arg++
		}
		b = s.vm.Append(b, f.encode(l, arg))
	}
	return sandbox.Return(l, lua.LString(b))
}

func (f field) encode(l *lua.LState, arg int) string {
	var bits uint64
	switch f.code {
	case 'x':
	case 's':
		return sandbox.StringArg(l, arg) + "\x00"
	case 'c':
		text := sandbox.StringArg(l, arg)
		if len(text) < f.size {
			l.ArgError(arg, "string too short")
		}
		return text[:cmp.Or(f.size, len(text))]
	case 'f':
		bits = uint64(math.Float32bits(float32(sandbox.NumberArg(l, arg))))
	case 'd':
		bits = math.Float64bits(sandbox.NumberArg(l, arg))
	default:
		bits = sandbox.Unsigned(sandbox.NumberArg(l, arg))
	}
	b := binary.LittleEndian.AppendUint64(nil, bits)[:f.size]
	if f.bigEndian {
		slices.Reverse(b)
	}
	return string(b)
}

func (s structs) unpack(l *lua.LState) int {
	data, at := sandbox.StringArg(l, 2), sandbox.OptIntArg(l, 3, 1)-1
	if l.SetTop(1); at < 0 || at > len(data) {
		l.ArgError(3, "offset out of range")
	}
	for f := range s.fields(l) {
		if f.code == 's' {
			f.size = cmp.Or(strings.IndexByte(data[at:], 0)+1, -1)
		} else if f.size == 0 { // the previous value is the length
			f.size = sandbox.IntArg(l, l.GetTop())
			l.Pop(1)
		}
		if f.size < 0 || at+f.size > len(data) {
			l.ArgError(2, "data string too short")
		}
		if f.code != 'x' {
			l.Push(f.decode(data[at : at+f.size]))
		}
		at += f.size
	}
	l.Push(lua.LNumber(at + 1))
	return l.GetTop() - 1
}

func (f field) decode(data string) lua.LValue {
	var b [8]byte
	if n := copy(b[:], data); f.bigEndian {
		slices.Reverse(b[:n])
	}
	switch bits, unused := binary.LittleEndian.Uint64(b[:]), 64-8*f.size; f.code {
	case 'c':
		return lua.LString(data)
	case 's':
		return lua.LString(data[:len(data)-1])
	case 'f':
		return lua.LNumber(math.Float32frombits(uint32(bits)))
	case 'd':
		return lua.LNumber(math.Float64frombits(bits))
	case 'b', 'h', 'i', 'l':
		return lua.LNumber(int64(bits) << unused >> unused)
	default:
		return lua.LNumber(bits)
	}
}
