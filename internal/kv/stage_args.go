package kv

import "math"

// Int reads an integer argument.
func (s *Stage) Int(arg []byte) int64 { return s.IntFrom(arg, math.MinInt64, textNotInt) }

// IntFrom reads an integer that is at least least, or fails with text and returns 0.
func (s *Stage) IntFrom(arg []byte, least int64, text string) int64 {
	n, ok := ParseInt(arg)
	if !ok || n < least {
		s.Fail(text)
		return 0
	}
	return n
}

// AtLeast is IntFrom with the usual error for what is no integer.
func (s *Stage) AtLeast(arg []byte, least int64, text string) int64 {
	s.Int(arg)
	return s.IntFrom(arg, least, text)
}

// Negatable reads an integer whose negation is one too.
func (s *Stage) Negatable(arg []byte) int64 {
	return s.AtLeast(arg, -math.MaxInt64,
		"ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
}

// Timeout reads the seconds of a blocking command and returns them in ms; 0 = none.
func (s *Stage) Timeout(arg []byte) int64 {
	f, text := ParseFloat(arg)
	if text != "" {
		s.Fail("ERR timeout is not a float or out of range")
		return 0
	}
	seconds, _ := f.Float64()
	switch ms := math.Ceil(seconds * 1000); {
	case ms < 0:
		s.Fail("ERR timeout is negative")
	case ms >= math.MaxInt64:
		s.Fail("ERR timeout is out of range")
	default:
		return int64(ms)
	}
	return 0
}

// Side is an end of a list or of a range.
type Side bool

// The sides. left is the head, or the low end.
const (
	Left  Side = false
	Right Side = true
)

// Side reads one of two words.
func (s *Stage) Side(arg []byte, leftWord, rightWord string) Side {
	if !IsWord(arg, leftWord) && !IsWord(arg, rightWord) {
		s.Fail(TextSyntax)
	}
	return Side(IsWord(arg, rightWord))
}

// MultiPopArgs reads "[timeout] numkeys key... side [COUNT n]", with numkeys at an index.
func (s *Stage) MultiPopArgs(at int, leftWord, rightWord string) (keys [][]byte, from Side, count int64) {
	n, rest := s.IntFrom(s.Args[at], 1, TextNumKeys), s.Args[at+1:]
	if n >= int64(len(rest)) {
		s.Fail(TextSyntax)
		return nil, Left, 0
	}
	keys, from, count = rest[:n], s.Side(rest[n], leftWord, rightWord), 1
	if rest = rest[n+1:]; len(rest) >= 2 && IsWord(rest[0], "COUNT") {
		count, rest = s.IntFrom(rest[1], 1, "ERR count should be greater than 0"), rest[2:]
	}
	if len(rest) > 0 {
		s.Fail(TextSyntax)
	}
	if at > 0 {
		s.Timeout(s.Args[0])
	}
	return keys, from, count
}

// ClampIndexes resolves a range of elements; it is empty if first > last. Unlike in
// a range of bytes, a stop before the first element selects nothing.
func ClampIndexes(start, stop, size int64) (first, last int64) {
	if first, last = clampRange(start, stop, size); stop < -size || first > last {
		return 0, -1
	}
	return first, last
}

// SampleOptions reads "count [option]" behind the key.
func (s *Stage) SampleOptions(option string) (count int64, with bool) {
	count, with = s.Negatable(s.Args[1]), len(s.Args) > 2
	if len(s.Args) > 3 || with && !IsWord(s.Args[2], option) {
		s.Fail(TextSyntax)
	} else if with && max(count, -count) > math.MaxInt64/2 {
		s.Fail("ERR value is out of range")
	}
	return count, with
}
