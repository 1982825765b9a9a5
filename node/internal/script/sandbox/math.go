package sandbox

import (
	"math"
	"math/rand/v2"

	lua "github.com/yuin/gopher-lua"
)

func (vm *VM) openMath() {
	funcs := Funcs{}
	for name, value := range Pairs(vm.builtin(lua.OpenMath)) {
		if fn, ok := value.(*lua.LFunction); ok {
			funcs[name.String()] = withNumbers(fn.GFunction)
		}
	}
	funcs["mod"], funcs["random"], funcs["randomseed"] = funcs["fmod"], vm.mathRandom, vm.randomSeed
	lib := vm.Library("math", funcs)
	lib.RawSetString("pi", lua.LNumber(math.Pi))
	lib.RawSetString("huge", lua.LNumber(math.Inf(1)))
}

// withNumbers converts numeric strings among the arguments; gopher-lua would read "010" as 8.
func withNumbers(fn lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		for i := 1; i <= l.GetTop(); i++ {
			if l.Get(i).Type() == lua.LTString {
				l.Replace(i, lua.LNumber(NumberArg(l, i)))
			}
		}
		return fn(l)
	}
}

// stringArithmetic does the same for the operators, as metamethods of strings.
func stringArithmetic() Funcs {
	funcs := Funcs{"__unm": func(l *lua.LState) int { return Return(l, lua.LNumber(-operand(l, 1))) }}
	for name, op := range map[string]func(a, b float64) float64{
		"__add": func(a, b float64) float64 { return a + b },
		"__sub": func(a, b float64) float64 { return a - b },
		"__mul": func(a, b float64) float64 { return a * b },
		"__div": func(a, b float64) float64 { return a / b },
		"__mod": func(a, b float64) float64 { return a - math.Floor(a/b)*b },
		"__pow": math.Pow,
	} {
		funcs[name] = func(l *lua.LState) int {
			if t := l.ToTable(2); t != nil && l.GetMetaField(t, name) != lua.LNil {
				return Return(l, call(l, l.GetMetaField(t, name), l.Get(1), t))
			}
			return Return(l, lua.LNumber(op(operand(l, 1), operand(l, 2))))
		}
	}
	return funcs
}

func operand(l *lua.LState, n int) float64 {
	f, ok := toNumber(l.Get(n))
	if !ok {
		l.RaiseError("attempt to perform arithmetic on a %s value", l.Get(n).Type())
	}
	return f
}

func (vm *VM) randomSeed(l *lua.LState) int {
	vm.random = rand.New(rand.NewPCG(math.Float64bits(NumberArg(l, 1)), 0))
	return 0
}

func (vm *VM) mathRandom(l *lua.LState) int {
	if vm.random == nil {
		vm.random = rand.New(rand.NewPCG(rand.Uint64(), 0))
	}
	if l.GetTop() == 0 {
		return Return(l, lua.LNumber(vm.random.Float64()))
	}
	low, high := 1, IntArg(l, 1)
	if l.GetTop() > 1 {
		low, high = high, IntArg(l, 2)
	}
	if low > high {
		l.ArgError(l.GetTop(), "interval is empty")
	}
	return Return(l, lua.LNumber(low+vm.random.IntN(high-low+1)))
}
