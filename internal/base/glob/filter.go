package glob

// Filter chooses keys by patterns, as in SCAN. The zero value keeps every key.
type Filter struct {
	Match   []string // A key must match one of these, if there are any.
	Exclude []string // A key must match none of these, whatever Match says.
}

// IsZero reports whether the filter has no pattern.
func (f Filter) IsZero() bool { return len(f.Match) == 0 && len(f.Exclude) == 0 }

// Keeps reports whether the filter chooses key.
func (f Filter) Keeps(key []byte) bool {
	return (len(f.Match) == 0 || matchAny(f.Match, key)) && !matchAny(f.Exclude, key)
}

func matchAny(patterns []string, key []byte) bool {
	for _, pattern := range patterns {
		if Match([]byte(pattern), key, false) {
			return true
		}
	}
	return false
}
