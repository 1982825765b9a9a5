package lualib

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"shardkv/node/script/lua"
)

const (
	maxIntSize    = 32
	alphanumerics = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// fieldSizes has the default size of each option. That of "!" is an alignment.
var fieldSizes = map[byte]int{'x': 1, 'c': 1, 's': 0, 'b': 1, 'B': 1, 'h': 2, 'H': 2, 'i': 4, 'I': 4, 'l': 8, 'L': 8, 'T': 8, 'f': 4, 'd': 8, '!': 8}

// field is an item of a format.
type field struct {
	code      byte
	size      int // 0: that of the value
	bigEndian bool
	alignment int
}

// OpenStruct adds the library struct.
func OpenStruct(vm *lua.VM) {
	vm.Library("struct", lua.Funcs{"pack": structPack, "unpack": structUnpack, "size": structSize})
}

// fields parses the format in the first argument. Unknown options are an error, unless they are ignored.
func fields(t *lua.Thread, ignored string) iter.Seq[field] {
	return func(yield func(field) bool) {
		f := field{alignment: 1}
		t.Scan(t.Arg(1))
		for format := lua.CString(t.StringArg(1)); format != ""; t.Step(1) {
			if f.code, format = format[0], format[1:]; strings.IndexByte("<> ", f.code) >= 0 {
				f.bigEndian = f.code == '>' || f.code == ' ' && f.bigEndian
				continue
			}
			size, ok := fieldSizes[f.code]
			if !ok && strings.IndexByte(ignored, f.code) >= 0 {
				continue
			}
			if rest := strings.TrimLeft(format, "0123456789"); len(rest) < len(format) && strings.IndexByte("ciI!", f.code) >= 0 {
				size, _ = strconv.Atoi(format[:len(format)-len(rest)])
				format, ok = rest, size <= maxIntSize || size <= math.MaxInt32 && f.code|0x20 != 'i'
			}
			if !ok || f.code == '!' && bits.OnesCount(uint(size)) != 1 {
				t.Errorf("invalid format option '%c'", f.code)
			}
			if f.size = size; f.code == '!' {
				f.alignment = size
			} else if !yield(f) {
				return
			}
		}
	}
}

// padding returns the number of bytes before the field, if it follows an offset.
func (f field) padding(offset int) int {
	if f.size == 0 || f.code == 'c' {
		return 0
	}
	unit := min(f.size, f.alignment)
	return (unit - offset&(unit-1)) & (unit - 1)
}

func structSize(t *lua.Thread) int {
	total := 0
	for f := range fields(t, alphanumerics) {
		if total += f.padding(total) + f.size; f.code == 's' || f.code == 'c' && f.size == 0 {
			t.ArgError(1, "an option has no fixed size")
		}
	}
	return t.Return(lua.Number(total))
}

func structPack(t *lua.Thread) int {
	b, arg := []byte(nil), 1
	for f := range fields(t, "") {
		if f.code != 'x' {
			arg++
		}
		b = t.Append(t.Append(b, strings.Repeat("\x00", f.padding(len(b)))), f.encode(t, arg))
		if f.code == 's' {
			b = t.Append(b, "\x00")
		}
	}
	return t.Return(t.Finish(b))
}

func (f field) encode(t *lua.Thread, arg int) string {
	var b [maxIntSize]byte
	switch f.code {
	case 'x':
	case 'c', 's':
		text := t.StringArg(arg)
		if len(text) < f.size {
			t.ArgError(arg, "string too short")
		}
		return text[:cmp.Or(f.size, len(text))]
	case 'f':
		binary.LittleEndian.PutUint32(b[:], math.Float32bits(float32(t.NumberArg(arg))))
	case 'd':
		binary.LittleEndian.PutUint64(b[:], math.Float64bits(t.NumberArg(arg)))
	default:
		binary.LittleEndian.PutUint64(b[:], lua.Unsigned(t.NumberArg(arg)))
	}
	if f.bigEndian {
		slices.Reverse(b[:f.size])
	}
	return string(b[:f.size])
}

func structUnpack(t *lua.Thread) (n int) {
	data, at := t.StringArg(2), t.OptLongArg(3, 1)-1
	if at < 0 || at > len(data) {
		t.ArgError(3, "offset out of range")
	}
	for f := range fields(t, "") {
		if at += f.padding(at); f.code == 's' {
			f.size = cmp.Or(strings.IndexByte(data[at:], 0)+1, -1)
		} else if f.code == 'c' && f.size == 0 { // the previous value is the length
			length, ok := lua.ToNumber(t.Results(1)[0])
			if n == 0 || !ok {
				t.Errorf("format 'c0' needs a previous size")
			}
			t.Drop(1)
			f.size, n = int(lua.Unsigned(length)), n-1
		}
		if f.size < 0 || f.size > len(data)-at {
			t.ArgError(2, "data string too short")
		}
		if f.code != 'x' {
			t.Push(f.decode(t, data[at:at+f.size]))
			n++
		}
		at += f.size
	}
	return n + t.Return(lua.Number(at+1))
}

func (f field) decode(t *lua.Thread, data string) lua.Value {
	if f.code == 'c' {
		return t.NewString(data)
	} else if f.code == 's' {
		return t.NewString(data[:len(data)-1])
	}
	var b [maxIntSize]byte
	if n := copy(b[:], data); f.bigEndian {
		slices.Reverse(b[:n])
	}
	switch word, sign := binary.LittleEndian.Uint64(b[:]), int64(-1)<<((8*f.size-1)&63); f.code {
	case 'f':
		return lua.Number(math.Float32frombits(uint32(word)))
	case 'd':
		return lua.Number(math.Float64frombits(word))
	case 'b', 'h', 'i', 'l':
		if int64(word)&sign != 0 {
			return lua.Number(int64(word) | sign)
		}
		return lua.Number(int64(word))
	default:
		return lua.Number(word)
	}
}
