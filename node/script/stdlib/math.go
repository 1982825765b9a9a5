package stdlib

import (
	"math"
	"math/rand/v2"

	"shardkv/internal/base/libm"
	"shardkv/node/script/lua"
)

const radiansPerDegree = float64(math.Pi) / 180

func openMath(vm *lua.VM) (reset func()) {
	r := new(rand48)
	lib := vm.Library("math", lua.Funcs{
		"ceil": unary(math.Ceil), "floor": unary(math.Floor), "sqrt": checked(math.Sqrt),
		"exp": unary(libm.Exp), "log": unary(libm.Log), "log10": unary(libm.Log10),
		"sin": unary(libm.Sin), "cos": unary(libm.Cos), "tan": unary(libm.Tan), "atan": unary(libm.Atan),
		"sinh": checked(math.Sinh), "cosh": checked(math.Cosh), "tanh": checked(math.Tanh),
		"asin": unary(libm.Asin), "acos": unary(libm.Acos),
		"deg": unary(func(x float64) float64 { return x / radiansPerDegree }),
		"rad": unary(func(x float64) float64 { return x * radiansPerDegree }),
		"abs": unary(math.Abs), "pow": binary(libm.Pow), "atan2": binary(libm.Atan2), "fmod": binary(libm.Mod), "mod": binary(libm.Mod),
		"min": extreme(func(x, best float64) bool { return x < best }), "max": extreme(func(x, best float64) bool { return x > best }),
		"modf": modf, "frexp": frexp, "random": r.random,
		"ldexp":      func(t *lua.Thread) int { return t.Return(lua.Number(math.Ldexp(t.NumberArg(1), t.IntArg(2)))) },
		"randomseed": func(t *lua.Thread) int { r.seed(uint32(t.IntArg(1))); return 0 },
	})
	lib.Define("pi", lua.Number(math.Pi))
	lib.Define("huge", lua.Number(math.Inf(1)))
	r.reset()
	return r.reset
}

func unary(fn func(float64) float64) lua.Native {
	return func(t *lua.Thread) int { return t.Return(lua.Number(fn(t.NumberArg(1)))) }
}

// checked gives the NaNs of one of Go's functions the sign that they have in C.
func checked(fn func(float64) float64) lua.Native {
	return unary(func(x float64) float64 { return libm.Checked(fn(x), x) })
}

func binary(fn func(x, y float64) float64) lua.Native {
	return func(t *lua.Thread) int { return t.Return(lua.Number(fn(t.NumberArg(1), t.NumberArg(2)))) }
}

func extreme(better func(x, best float64) bool) lua.Native {
	return func(t *lua.Thread) int {
		best := t.NumberArg(1)
		for i := 2; i <= t.NumArgs(); i++ {
			if x := t.NumberArg(i); better(x, best) {
				best = x
			}
		}
		return t.Return(lua.Number(best))
	}
}

func modf(t *lua.Thread) int {
	x := t.NumberArg(1)
	whole, fraction := math.Modf(x)
	if math.IsInf(x, 0) {
		fraction = math.Copysign(0, x)
	}
	return t.Return(lua.Number(libm.Checked(whole, x)), lua.Number(libm.Checked(fraction, x)))
}

func frexp(t *lua.Thread) int {
	fraction, exponent := math.Frexp(t.NumberArg(1))
	return t.Return(lua.Number(fraction), lua.Number(exponent))
}

// rand48 is POSIX's lrand48, so that a seed gives the numbers that it gives in Redis.
type rand48 uint64

func (r *rand48) reset()        { *r = rand48(rand.Uint64()) }
func (r *rand48) seed(n uint32) { *r = rand48(n)<<16 | 0x330e }

func (r *rand48) random(t *lua.Thread) int {
	*r = (*r*0x5deece66d + 0xb) & (1<<48 - 1)
	x := float64(*r>>17%math.MaxInt32) / math.MaxInt32
	if t.NumArgs() == 0 {
		return t.Return(lua.Number(x))
	}
	low, high := 1, t.IntArg(1)
	if t.NumArgs() > 2 {
		t.Errorf("wrong number of arguments")
	} else if t.NumArgs() == 2 {
		low, high = high, t.IntArg(2)
	}
	if low > high {
		t.ArgError(t.NumArgs(), "interval is empty")
	}
	return t.Return(lua.Number(math.Floor(x*float64(high-low+1)) + float64(low)))
}
