package libm

import (
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
)

// Shortest prints a finite number other than zero as Redis does, by Loitsch's Grisu2. For about
// one number in a thousand its digits are not Go's, though both read back as the same number.
func Shortest(f float64) string {
	if f < 0 {
		return "-" + Shortest(-f)
	}
	digits, last := grisu2(f)
	switch first := last + len(digits) - 1; { // the powers of ten of the first and the last digit
	case last >= 0 && last < 8:
		return digits + strings.Repeat("0", last)
	case last >= 0 || last <= -7 && (first <= -4 || first >= 4):
		mantissa := strings.TrimSuffix(digits[:1]+"."+digits[1:], ".")
		if first < 0 {
			return mantissa + "e" + strconv.Itoa(first)
		}
		return mantissa + "e+" + strconv.Itoa(first)
	case first < 0:
		return "0." + strings.Repeat("0", -first-1) + digits
	default:
		return digits[:first+1] + "." + digits[first+1:]
	}
}

// power is 10**decimal, as fraction * 2**binary.
type power struct {
	fraction        uint64
	binary, decimal int
}

var powers = func() (table []power) {
	for decimal := -348; decimal <= 340; decimal += 8 {
		f, _, _ := big.ParseFloat("1e"+strconv.Itoa(decimal), 10, 64, big.ToNearestEven)
		binary := f.MantExp(nil) - 64
		fraction, _ := f.SetMantExp(f, -binary).Uint64()
		table = append(table, power{fraction, binary, decimal})
	}
	return table
}()

// powerFor returns the power of ten that brings a binary exponent between -60 and -32.
func powerFor(exponent int) power {
	table := powers
	i := (int(float64(-exponent-len(table))*(math.Ln2/math.Ln10)) - table[0].decimal) / 8
	for exponent+table[i].binary+64 < -60 {
		i++
	}
	for exponent+table[i].binary+64 > -32 {
		i--
	}
	return table[i]
}

func (p power) times(x uint64) uint64 {
	hi, lo := bits.Mul64(p.fraction, x)
	return hi + lo>>63
}

// grisu2 returns the digits of a positive number, and the power of ten of the last.
func grisu2(f float64) (string, int) {
	const hidden = 1 << 52
	fraction, exponent := math.Float64bits(f)%hidden, int(math.Float64bits(f)/hidden)
	if exponent > 0 {
		fraction += hidden
	}
	// The number and the bounds of those that round to it, with one exponent.
	shift := bits.LeadingZeros64(fraction)
	value, gap := fraction<<shift, uint64(1)<<(shift-1)
	upper, lower := value+gap, value-gap
	if fraction == hidden {
		lower += gap / 2
	}
	exponent = max(exponent, 1) - 1075 - shift
	p := powerFor(exponent)
	upper, lower = p.times(upper)-1, p.times(lower)+1
	digits, last := generate(upper, upper-p.times(value), upper-lower, -(exponent + p.binary + 64))
	return strings.TrimLeft(string(digits), "0"), last - p.decimal
}

// generate writes digits of upper, a fixed-point number with so many bits after the point, until
// the rest is within width. It then moves the last digit towards what lies excess below upper.
func generate(upper, excess, width uint64, point int) (digits []byte, last int) {
	whole, rest, unit := upper>>point, upper&(1<<point-1), uint64(1)<<point
	found := false
	last = 10
	for divisor := uint64(1e9); divisor > 0 && !found; divisor /= 10 {
		digits, whole, last = append(digits, byte('0'+whole/divisor)), whole%divisor, last-1
		if found = whole<<point+rest <= width; found {
			rest, unit = whole<<point+rest, divisor<<point
		}
	}
	for ; !found; found = rest < width {
		rest, width, excess, last = 10*rest, 10*width, 10*excess, last-1
		digits, rest = append(digits, byte('0'+rest>>point)), rest&(unit-1)
	}
	for rest < excess && width-rest >= unit && (rest+unit < excess || excess-rest > rest+unit-excess) {
		digits[len(digits)-1]--
		rest += unit
	}
	return digits, last
}
