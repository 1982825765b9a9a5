// Package lualib has the libraries that Redis adds to Lua: bit, cjson, cmsgpack and struct.
package lualib

import (
	"fmt"
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/sandbox"
)

// OpenBit adds the library bit, which works on 32-bit integers.
func OpenBit(vm *sandbox.VM) {
	vm.Library("bit", sandbox.Funcs{
		"tohex":   toHex,
		"tobit":   unary(func(a uint32) uint32 { return a }),
		"bnot":    unary(func(a uint32) uint32 { return ^a }),
		"bswap":   unary(bits.ReverseBytes32),
		"band":    fold(func(a, b uint32) uint32 { return a & b }),
		"bor":     fold(func(a, b uint32) uint32 { return a | b }),
		"bxor":    fold(func(a, b uint32) uint32 { return a ^ b }),
		"lshift":  shift(func(a uint32, n int) uint32 { return a << n }),
		"rshift":  shift(func(a uint32, n int) uint32 { return a >> n }),
		"arshift": shift(func(a uint32, n int) uint32 { return uint32(int32(a) >> n) }),
		"rol":     shift(bits.RotateLeft32),
		"ror":     shift(func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) }),
	})
}

func bitsArg(l *lua.LState, n int) uint32 {
	return uint32(sandbox.Truncate(math.RoundToEven(sandbox.NumberArg(l, n))))
}

func returnBits(l *lua.LState, a uint32) int { return sandbox.Return(l, lua.LNumber(int32(a))) }

func unary(op func(uint32) uint32) lua.LGFunction {
	return func(l *lua.LState) int { return returnBits(l, op(bitsArg(l, 1))) }
}

func shift(op func(uint32, int) uint32) lua.LGFunction {
	return func(l *lua.LState) int { return returnBits(l, op(bitsArg(l, 1), int(bitsArg(l, 2)%32))) }
}

func fold(op func(a, b uint32) uint32) lua.LGFunction {
	return func(l *lua.LState) int {
		a := bitsArg(l, 1)
		for i := 2; i <= l.GetTop(); i++ {
			a = op(a, bitsArg(l, i))
		}
		return returnBits(l, a)
	}
}

func toHex(l *lua.LState) int {
	format, digits := "%08x", sandbox.OptIntArg(l, 2, 8)
	if digits < 0 {
		format, digits = "%08X", -digits
	}
	return sandbox.Return(l, lua.LString(fmt.Sprintf(format, bitsArg(l, 1))[8-min(digits, 8):]))
}
