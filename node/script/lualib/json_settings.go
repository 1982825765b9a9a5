package lualib

import (
	"math"
	"slices"

	"shardkv/node/script/lua"
)

// cjson is the settings of the library. A switch is an index into switchNames.
type cjson struct {
	encodeDepth, decodeDepth, precision    int
	sparseConvert, sparseRatio, sparseSafe int
	encodeInvalid, decodeInvalid           int
	keepBuffer                             int // has no effect
}

var (
	jsonDefaults = cjson{encodeDepth: 1000, decodeDepth: 1000, precision: 14, sparseRatio: 2, sparseSafe: 10, decodeInvalid: 1, keepBuffer: 1}
	switchNames  = []string{"off", "on", "null"}
)

const asNull = 2

// OpenJSON adds the library cjson, and returns a function that restores its settings after a run.
// In Redis they would affect later scripts, which here may run on any node.
func OpenJSON(vm *lua.VM, decoded Decoded) (reset func()) {
	j := jsonDefaults
	funcs := j.funcs()
	funcs["decode"] = func(t *lua.Thread) int {
		n := j.decode(t)
		decoded(t, len(t.StringArg(1)), t.Results(n)...)
		return n
	}
	lib := vm.Library("cjson", funcs)
	for name, value := range jsonConstants {
		lib.Define(name, value)
	}
	return func() { j = jsonDefaults }
}

var jsonConstants = map[string]lua.Value{"null": lua.Null{}, "_NAME": lua.String("cjson"), "_VERSION": lua.String("2.1.0")}

// newJSON is cjson.new: a copy of the library with settings of its own.
func newJSON(t *lua.Thread) int {
	j, lib := jsonDefaults, t.NewTable(0, 0)
	for name, fn := range j.funcs() {
		t.Set(lib, lua.String(name), t.NewClosure(fn))
	}
	for name, value := range jsonConstants {
		t.Set(lib, lua.String(name), value)
	}
	return t.Return(lib)
}

func (j *cjson) funcs() lua.Funcs {
	return lua.Funcs{
		"encode": j.encode, "decode": j.decode, "new": newJSON,
		"encode_max_depth":        configure(integer(&j.encodeDepth, 1, math.MaxInt32)),
		"decode_max_depth":        configure(integer(&j.decodeDepth, 1, math.MaxInt32)),
		"encode_number_precision": configure(integer(&j.precision, 1, 14)),
		"encode_keep_buffer":      configure(choice(&j.keepBuffer, 2)),
		"encode_invalid_numbers":  configure(choice(&j.encodeInvalid, 3)),
		"decode_invalid_numbers":  configure(choice(&j.decodeInvalid, 2)),
		"encode_sparse_array": configure(choice(&j.sparseConvert, 2),
			integer(&j.sparseRatio, 0, math.MaxInt32), integer(&j.sparseSafe, 0, math.MaxInt32)),
	}
}

// setting takes its value from the nth argument, unless that is nil, and returns the one in force.
type setting func(t *lua.Thread, n int) lua.Value

func configure(settings ...setting) lua.Native {
	return func(t *lua.Thread) int {
		if t.NumArgs() > len(settings) {
			t.ArgError(len(settings)+1, "found too many arguments")
		}
		for i, s := range settings {
			t.Push(s(t, i+1))
		}
		return len(settings)
	}
}

func integer(value *int, least, most int) setting {
	return func(t *lua.Thread, n int) lua.Value {
		i := t.OptIntArg(n, *value)
		if i < least || i > most {
			t.ArgError(n, "integer out of range")
		}
		*value = i
		return lua.Number(i)
	}
}

// choice is a boolean, or one of the first so many switchNames.
func choice(value *int, names int) setting {
	return func(t *lua.Thread, n int) lua.Value {
		switch t.Arg(n) {
		case nil:
		case lua.Bool(false):
			*value = 0
		case lua.Bool(true):
			*value = 1
		default:
			i := slices.Index(switchNames[:names], t.StringArg(n))
			if i < 0 {
				t.ArgError(n, "invalid option")
			}
			*value = i
		}
		if *value == asNull {
			return lua.String(switchNames[asNull])
		}
		return lua.Bool(*value == 1)
	}
}
