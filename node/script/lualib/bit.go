// Package lualib has the libraries that Redis adds to Lua: bit, cjson, cmsgpack and struct.
package lualib

import (
	"fmt"
	"math"
	"math/bits"

	"shardkv/node/script/lua"
)

// OpenBit adds the library bit, which works on 32-bit integers.
func OpenBit(vm *lua.VM) {
	vm.Library("bit", lua.Funcs{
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

// bitsArg converts as LuaBitOp does: the sum has the rounded number in its low bits. Beyond
// 2^51 those are other bits, which hash functions written for Redis depend on.
func bitsArg(t *lua.Thread, n int) uint32 {
	return uint32(math.Float64bits(t.NumberArg(n) + (1<<52 + 1<<51)))
}

func returnBits(t *lua.Thread, a uint32) int { return t.Return(lua.Number(int32(a))) }

func unary(op func(uint32) uint32) lua.Native {
	return func(t *lua.Thread) int { return returnBits(t, op(bitsArg(t, 1))) }
}

func shift(op func(uint32, int) uint32) lua.Native {
	return func(t *lua.Thread) int { return returnBits(t, op(bitsArg(t, 1), int(bitsArg(t, 2)%32))) }
}

func fold(op func(a, b uint32) uint32) lua.Native {
	return func(t *lua.Thread) int {
		a := bitsArg(t, 1)
		for i := 2; i <= t.NumArgs(); i++ {
			a = op(a, bitsArg(t, i))
		}
		return returnBits(t, a)
	}
}

func toHex(t *lua.Thread) int {
	format, digits := "%08x", 8
	if t.NumArgs() > 1 {
		digits = int(int32(bitsArg(t, 2)))
	}
	if digits < 0 {
		format, digits = "%08X", -digits
	}
	return t.Return(t.NewString(fmt.Sprintf(format, bitsArg(t, 1))[8-min(digits, 8):]))
}
