package zset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"

	"shardkv/internal/kv"
)

const signBit = 1 << 63

// scoreCode maps scores to integers of the same order. Both zeros get one code.
func scoreCode(score float64) uint64 {
	if score < 0 {
		return ^math.Float64bits(score)
	}
	return math.Float64bits(score) | signBit
}

// readScore decodes a big-endian scoreCode.
func readScore(p []byte) float64 {
	code := readCode(p)
	if code&signBit == 0 {
		return math.Float64frombits(^code)
	}
	return math.Float64frombits(code &^ signBit)
}

// readCode reads the first eight bytes of p, padded with zeros.
func readCode(p []byte) uint64 {
	var code [8]byte
	copy(code[:], p)
	return binary.BigEndian.Uint64(code[:])
}

// ParseDouble reads the forms of C's strtod, except NaN. A number that is not
// inRange is rounded to zero or an infinity.
func ParseDouble(p []byte) (f float64, ok, inRange bool) {
	text, exponent := strings.ToLower(string(p)), "e"
	if strings.Contains(text, "0x") {
		if exponent = "p"; !strings.Contains(text, exponent) {
			text += "p0"
		}
	}
	f, err := strconv.ParseFloat(text, 64)
	if errors.Is(err, strconv.ErrSyntax) || math.IsNaN(f) || strings.Contains(text, "_") {
		return 0, false, false
	}
	mantissa, _, _ := strings.Cut(text, exponent)
	return f, true, err == nil && (f != 0 || strings.Trim(mantissa, "+-0x.") == "")
}

// scoreArg reads a score or a weight, or fails with text.
func scoreArg(s *kv.Stage, arg []byte, text string) float64 {
	f, _, inRange := ParseDouble(arg)
	if !inRange {
		s.Fail(text)
	}
	return f
}

// scoreBound reads one end of a range of scores. Redis is more lenient here than
// with scores: it takes leading space, and no digits for 0.
func scoreBound(s *kv.Stage, arg []byte) (code uint64, excluded bool) {
	arg, excluded = bytes.CutPrefix(arg, []byte("("))
	f, ok, _ := ParseDouble(bytes.TrimLeft(arg, " \t\n\v\f\r"))
	if !ok && len(arg) > 0 {
		s.Fail("ERR min or max is not a float")
	}
	return scoreCode(f), excluded
}

// scoreText prints the shortest digits that identify f, with an exponent where
// Redis 7.2 has one.
func scoreText(f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return []byte("inf")
	case math.IsInf(f, -1):
		return []byte("-inf")
	case f != 0 && f == math.Trunc(f) && math.Abs(f) <= 1<<62:
		return kv.IntText(int64(f))
	}
	mantissa, power, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	_, fraction, _ := strings.Cut(mantissa, ".")
	first, _ := strconv.Atoi(power) // the powers of ten of the first and the last digit
	last := first - len(fraction)
	if -7 < last && last < 8 || -4 < first && first < 4 {
		return strconv.AppendFloat(nil, f, 'f', -1, 64)
	}
	return []byte(mantissa + "e" + power[:1] + strings.TrimPrefix(power[1:], "0"))
}

func scoreReply(f float64) kv.Reply { return kv.Reply{Kind: kv.Double, Data: scoreText(f)} }
