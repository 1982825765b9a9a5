// Package libm has the mathematical functions whose results in Go differ visibly from those of
// the C library under Redis. Go's Log10(1000) is below 3, and its Pow loses a bit with each
// multiplication. These compute with twice the precision and round once. It also prints
// numbers with the digits that Redis chooses.
//
// Sin, Cos and Asin give the same bits on every processor, so logged commands may use them.
// They convert each product to float64, which keeps the compiler from fusing it with a sum.
package libm

import "math"

// NaN is C's. Go's has another payload, which struct.pack would show.
var NaN = math.Float64frombits(0x7ff8 << 48)

// pair is the unevaluated sum of two numbers, of which lo is below the last bit of hi.
type pair struct{ hi, lo float64 }

var (
	one    = pair{1, 0}
	ln2    = pair{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	log10e = pair{math.Log10E, math.Log10E - 0x1.bcb7b1526e50ep-2}
)

func sum(a, b float64) pair {
	s := a + b
	part := s - a
	return pair{s, (a - (s - part)) + (b - part)}
}

func (a pair) add(b pair) pair {
	s := sum(a.hi, b.hi)
	return sum(s.hi, s.lo+a.lo+b.lo)
}

func (a pair) mul(b pair) pair {
	p := float64(a.hi * b.hi)
	return sum(p, math.FMA(a.hi, b.hi, -p)+float64(a.hi*b.lo)+float64(a.lo*b.hi))
}

func (a pair) div(b pair) pair {
	q := a.hi / b.hi
	return sum(q, a.add(b.mul(pair{-q, 0})).hi/b.hi)
}

// exp returns m and k such that e**x is m * 2**k.
func exp(x pair) (m pair, k int) {
	n := math.Round(x.hi / math.Ln2)
	r := x.add(ln2.mul(pair{-n, 0})).mul(pair{1.0 / 64, 0})
	m = one
	for i := 10.0; i > 0; i-- { // the Taylor series
		m = one.add(m.mul(r).div(pair{i, 0}))
	}
	for range 6 {
		m = m.mul(m)
	}
	return m, int(n)
}

// log improves Go's logarithm of a positive finite number by a step of Newton's method.
func log(x float64) pair {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = 2*fraction, exponent-1
	}
	y := math.Log(fraction)
	m, k := exp(pair{-y, 0})
	correction := m.mul(pair{math.Ldexp(fraction, k), 0}).add(pair{-1, 0})
	return correction.add(pair{y, 0}).add(ln2.mul(pair{float64(exponent), 0}))
}

// Exp returns e**x.
func Exp(x float64) float64 {
	if !(math.Abs(x) < 800) {
		return Checked(math.Exp(x), x)
	}
	m, k := exp(pair{x, 0})
	return math.Ldexp(m.hi, k)
}

// Log returns the natural logarithm.
func Log(x float64) float64 {
	if !(x > 0 && x <= math.MaxFloat64) {
		return Checked(math.Log(x), x, NaN)
	}
	return log(x).hi
}

// Log10 returns the decimal logarithm.
func Log10(x float64) float64 {
	if !(x > 0 && x <= math.MaxFloat64) {
		return Log(x)
	}
	return log(x).mul(log10e).hi
}

// Pow returns x**y.
func Pow(x, y float64) float64 {
	rough := math.Pow(x, y)
	switch size := math.Abs(rough); {
	case math.IsNaN(x) && math.Abs(math.Mod(y, 2)) == 1:
		return math.Abs(x)
	case !(size > 0 && size <= math.MaxFloat64) || x == 1 || x == 2 && y == math.Trunc(y) || y == 0 || math.IsInf(y, 0):
		return Checked(rough, x, y)
	case y == math.Trunc(y) && math.Abs(y) <= 64 && size > 1e-280 && size < 1e280:
		return intPow(x, int(y))
	}
	m, k := exp(log(math.Abs(x)).mul(pair{y, 0}))
	return math.Copysign(math.Ldexp(m.hi, k), rough)
}

func intPow(x float64, n int) float64 {
	result, square := one, pair{x, 0}
	for rest := max(n, -n); rest > 0; rest, square = rest/2, square.mul(square) {
		if rest%2 == 1 {
			result = result.mul(square)
		}
	}
	if n < 0 {
		result = one.div(result)
	}
	return result.hi
}

// Mod is C's fmod.
func Mod(x, y float64) float64 { return Checked(math.Mod(x, y), x, y) }

// Checked gives a NaN the sign that it has in C on amd64: that of the first NaN among args, or else minus.
func Checked(result float64, args ...float64) float64 {
	if !math.IsNaN(result) {
		return result
	}
	for _, arg := range args {
		if math.IsNaN(arg) {
			return arg
		}
	}
	return math.Copysign(NaN, -1)
}
