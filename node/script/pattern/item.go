package pattern

// cutItem splits off what matches one byte: a literal, a class or a set.
func (m *Matcher) cutItem(p string) (item, rest string) {
	switch {
	case p == "%":
		m.fail("malformed pattern (ends with '%')")
		return "", ""
	case p[0] == '%':
		return p[:2], p[2:]
	case p[0] != '[':
		return p[:1], p[1:]
	}
	for i := 1; i < len(p); i++ {
		if p[i] == '%' {
			i++
		} else if p[i] == ']' && p[:i] != "[" && p[:i] != "[^" {
			return p[:i+1], p[i+1:]
		}
	}
	m.fail("malformed pattern (missing ']')")
	return "", ""
}

func inItem(item string, c byte) bool {
	switch {
	case len(item) == 1:
		return item == "." || item[0] == c
	case item[0] == '%':
		return inClass(item[1], c)
	case item[1] == '^':
		return !inSet(item[2:len(item)-1], c)
	}
	return inSet(item[1:len(item)-1], c)
}

func inSet(set string, c byte) (found bool) {
	for set != "" && !found {
		switch {
		case len(set) > 1 && set[0] == '%':
			found, set = inClass(set[1], c), set[2:]
		case len(set) > 2 && set[1] == '-':
			found, set = set[0] <= c && c <= set[2], set[3:]
		default:
			found, set = set[0] == c, set[1:]
		}
	}
	return found
}

// classes holds the set of each class in the C locale. A capital letter means its complement.
var classes = [256]string{
	'a': "a-zA-Z", 'c': "\x00-\x1f\x7f", 'd': "0-9", 'l': "a-z", 'p': "!-/:-@[-`{-~",
	's': " \t-\r", 'u': "A-Z", 'w': "a-zA-Z0-9", 'x': "0-9a-fA-F", 'z': "\x00",
}

func inClass(class, c byte) bool {
	lower := class | ('a' - 'A')
	if set := classes[lower]; set != "" {
		return inSet(set, c) == (class == lower)
	}
	return class == c
}
