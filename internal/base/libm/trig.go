package libm

import "math"

// The leading 53 bits of pi/2, and the next 106.
const (
	halfPi1 = 0x1.921fb54442d18p0
	halfPi2 = 0x1.1a62633145c07p-54
	halfPi3 = math.Pi/2 - halfPi1 - halfPi2
)

// ordinary says that pairs are precise for a number. Go's functions take the others.
func ordinary(x float64) bool { return math.Abs(x) > 1e-100 && math.Abs(x) < 1e15 }

func (a pair) neg() pair { return pair{-a.hi, -a.lo} }

// inverseFactorials are the coefficients of the Taylor series.
var inverseFactorials = func() (all [24]pair) {
	all[0] = one
	for i := 1; i < len(all); i++ {
		all[i] = all[i-1].div(pair{float64(i), 0})
	}
	return all
}()

// sine returns the sine of x and so many quarter turns.
func sine(x float64, quarters int64) pair {
	n, r := pair{-math.Round(x / halfPi1), 0}, pair{x, 0}
	if n.hi != 0 {
		r = r.add(n.mul(pair{halfPi1, 0})).add(n.mul(pair{halfPi2, halfPi3}))
	}
	quarters -= int64(n.hi)
	square, last := r.mul(r).neg(), len(inverseFactorials)-1-int(quarters&1)
	y := inverseFactorials[last]
	for i := last - 2; i >= 0; i -= 2 {
		y = inverseFactorials[i].add(y.mul(square))
	}
	if quarters&1 == 0 {
		y = y.mul(r)
	}
	if quarters&2 != 0 {
		y = y.neg()
	}
	return y
}

func sincos(x float64) (sin, cos pair) { return sine(x, 0), sine(x, 1) }

// Sin returns the sine.
func Sin(x float64) float64 {
	if !ordinary(x) {
		return Checked(math.Sin(x), x)
	}
	return sine(x, 0).hi
}

// Cos returns the cosine.
func Cos(x float64) float64 {
	if !ordinary(x) {
		return Checked(math.Cos(x), x)
	}
	return sine(x, 1).hi
}

// Tan returns the tangent.
func Tan(x float64) float64 {
	if !ordinary(x) {
		return Checked(math.Tan(x), x)
	}
	sin, cos := sincos(x)
	return sin.div(cos).hi
}

// roughAngle is Atan2 but for the last few bits. Those of Go's depend on the processor.
func roughAngle(y, x float64) float64 {
	if x < 0 {
		return math.Copysign(math.Pi, y) - roughAngle(y, -x)
	}
	const halvings = 4
	for range halvings {
		x += math.Sqrt(float64(x*x) + float64(y*y))
	}
	tan, series := y/x, 0.0
	for i := 15.0; i > 0; i -= 2 {
		series = 1/i - float64(series*float64(tan*tan))
	}
	return float64(series * tan * (1 << halvings))
}

// angle improves roughAngle by a step of Newton's method.
func angle(y, x pair) float64 {
	if !ordinary(y.hi) || !ordinary(x.hi) {
		return math.Copysign(math.Atan2(y.hi, x.hi), y.hi)
	}
	rough := roughAngle(y.hi, x.hi)
	sin, cos := sincos(rough)
	return rough + y.mul(cos).add(x.mul(sin).neg()).hi/(float64(x.hi*cos.hi)+float64(y.hi*sin.hi))
}

// otherLeg returns the square root of 1 - x*x.
func otherLeg(x float64) pair {
	square := sum(1, -x).mul(sum(1, x))
	root := pair{math.Sqrt(square.hi), 0}
	if root.hi == 0 {
		return root
	}
	return sum(root.hi, square.add(root.mul(root).neg()).hi/(2*root.hi))
}

// Asin returns the arc sine.
func Asin(x float64) float64 { return Checked(angle(pair{x, 0}, otherLeg(x)), x, NaN) }

// Acos returns the arc cosine.
func Acos(x float64) float64 { return Checked(angle(otherLeg(x), pair{x, 0}), x, NaN) }

// Atan returns the arc tangent.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Atan2 returns the arc tangent of y/x.
func Atan2(y, x float64) float64 { return Checked(angle(pair{y, 0}, pair{x, 0}), x, y) }
