package script

import (
	"fmt"
	"strings"

	"shardkv/node/script/lua"
)

// Limits of one library.
const (
	maxFunctions = 4096
	maxNameBytes = 256 << 10 // of the names and descriptions together
)

var errFunctions = fmt.Errorf("ERR a library has at most %d functions, and %d KiB of names and descriptions; split it", maxFunctions, maxNameBytes>>10)

// registration collects what the top level of a library registers.
type registration struct {
	wanted    string     // the one function that a call needs; "" in FUNCTION LOAD
	callbacks *lua.Table // by name; in FUNCTION LOAD by the name in lower case
	functions []Function // in FUNCTION LOAD
	nameBytes int
}

func (in *interpreter) openLoader() {
	lib := lua.NewLibrary(lua.Funcs{"register_function": in.registerFunction, "log": in.log})
	in.defineConstants(lib)
	in.loadGlobals = lua.NewLibrary(nil)
	in.loadGlobals.Define("redis", lib)
	in.loadGlobals.Define(valkeyName, lib)
	in.loadGlobals.Meta, lib.Meta = in.vm.Globals.Meta, in.vm.Globals.Meta
}

// runTopLevel runs a library, with no means to reach data.
func (in *interpreter) runTopLevel(t *lua.Thread, s *Script, r *registration) {
	globals := in.vm.Globals
	in.vm.Globals, in.loading = in.loadGlobals, r
	defer func() { in.vm.Globals, in.loading = globals, nil }()
	r.callbacks = t.NewTable(0, 1)
	t.Push(r.callbacks) // where the measurement of memory finds it
	main := s.load(t)
	t.Settle(0)
	t.Call(main)
}

func (in *interpreter) registerFunction(t *lua.Thread) int {
	r := in.loading
	if r == nil {
		raise(t, "ERR redis.register_function can only be called on FUNCTION LOAD command")
	}
	var f Function
	var callback *lua.Function
	switch t.NumArgs() {
	case 1:
		f, callback = namedArguments(t)
	case 2:
		f.Name = textArgument(t, t.Arg(1), "first argument to")
		callback = callbackArgument(t, t.Arg(2), "second argument to")
	default:
		raise(t, "ERR wrong number of arguments to redis.register_function")
	}
	t.Scan(lua.String(f.Name))
	if r.wanted == "" {
		r.add(t, f, callback)
	} else if r.wanted == f.Name {
		t.Set(r.callbacks, lua.String(f.Name), callback)
	}
	return 0
}

func (r *registration) add(t *lua.Thread, f Function, callback *lua.Function) {
	if r.nameBytes += len(f.Name); f.Description != nil {
		r.nameBytes += len(*f.Description)
	}
	if len(r.functions) == maxFunctions || r.nameBytes > maxNameBytes {
		t.Abort(errFunctions)
	}
	if !validName(f.Name) {
		raise(t, textBadName)
	}
	key := t.NewString(strings.ToLower(f.Name))
	if r.callbacks.Get(key) != nil {
		raise(t, "ERR Function already exists in the library")
	}
	t.Set(r.callbacks, key, callback)
	f.Shebang = true
	r.functions = append(r.functions, f)
}

func namedArguments(t *lua.Thread) (f Function, callback *lua.Function) {
	tab, ok := t.Arg(1).(*lua.Table)
	if !ok {
		raise(t, "ERR calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
	}
	named := false
	for key, value := range t.Pairs(tab) {
		name, ok := lua.ToString(key)
		switch {
		case !ok:
			raise(t, "ERR named argument key given to redis.register_function is not a string")
		case strings.EqualFold(name, "function_name"):
			f.Name, named = textArgument(t, value, "function_name argument given to"), true
		case strings.EqualFold(name, "description"):
			f.Description = new(textArgument(t, value, "description argument given to"))
		case strings.EqualFold(name, "callback"):
			callback = callbackArgument(t, value, "callback argument given to")
		case strings.EqualFold(name, "flags"):
			f.Flags = flagsArgument(t, value)
		default:
			raise(t, "ERR unknown argument given to redis.register_function")
		}
	}
	if !named {
		raise(t, "ERR redis.register_function must get a function name argument")
	} else if callback == nil {
		raise(t, "ERR redis.register_function must get a callback argument")
	}
	return f, callback
}

func textArgument(t *lua.Thread, v lua.Value, which string) string {
	text, ok := lua.ToString(v)
	if !ok {
		raise(t, "ERR "+which+" redis.register_function must be a string")
	}
	return text
}

func callbackArgument(t *lua.Thread, v lua.Value, which string) *lua.Function {
	callback, ok := v.(*lua.Function)
	if !ok {
		raise(t, "ERR "+which+" redis.register_function must be a function")
	}
	return callback
}

func flagsArgument(t *lua.Thread, v lua.Value) (flags Flags) {
	tab, ok := v.(*lua.Table)
	if !ok {
		raise(t, "ERR flags argument to redis.register_function must be a table representing function flags")
	}
	for i := 1; tab.Item(i) != nil; i++ {
		t.Step(1)
		if t.Scan(tab.Item(i)); !flags.Set(strings.ToLower(textOrEmpty(tab.Item(i)))) {
			raise(t, "ERR unknown flag given")
		}
	}
	return flags
}
