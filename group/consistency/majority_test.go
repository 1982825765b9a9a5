package consistency

import (
	"slices"
	"strings"
	"testing"
)

// votes reads "a=1 b=1 c*=2": server, * for one that does not vote, hash.
func votes(text string) (list []vote) {
	for f := range strings.FieldsSeq(text) {
		name, hash, _ := strings.Cut(f, "=")
		server, spare := strings.CutSuffix(name, "*")
		list = append(list, vote{server, !spare, strings.Trim(hash, "-")})
	}
	return list
}

// If this fails, a sound replica is rebuilt, a wrong one is not, or a rebuild
// costs a group its majority.
func TestTally(t *testing.T) {
	for _, c := range []struct {
		votes  string
		voters int
		want   string // alike, unknown, or who is wrong
	}{
		{"a=1 b=1 c=1", 3, "alike"},
		{"a=1 b=1", 3, "alike"}, // the third is silent
		{"a=- b=- c=-", 3, "alike"},
		{"a=1 b=1 c=2", 3, "c"},
		{"a=2 b=1 c=1", 3, "a"},
		{"a=- b=1 c=1", 3, "a"}, // it lacks the shard
		{"a=1 b=- c=-", 3, "a"}, // it has one too many
		{"a=1 b=2", 2, "unknown"},
		{"a=1 b=2", 3, "unknown"},
		{"a=1 b=2 c=3", 3, "unknown"},
		{"", 3, "unknown"},
		{"a=1", 1, "unknown"}, // nothing to compare with
		{"a=1", 3, "unknown"},
		// Five voters: three alike are needed, whoever is silent.
		{"a=1 b=1 c=1 d=2 e=3", 5, "d e"},
		{"a=1 b=1 c=1 d=2", 5, "d"},
		{"a=1 b=1 c=2", 5, "unknown"},
		{"a=1 b=1 c=2 d=2 e=3", 5, "unknown"},
		// Four: two and two say nothing.
		{"a=1 b=1 c=2 d=2", 4, "unknown"},
		{"a=1 b=1 c=1 d=2", 4, "d"},
		{"a=1 b=1 c=2", 4, "unknown"},
		// Copies that do not vote have no say, but may be wrong.
		{"a=1 b=1 c=1 d*=2", 3, "d"},
		{"a=1 b=1 d*=2", 3, "d"},
		{"a=1 b=2 d*=2", 3, "unknown"},
		{"a=1 b=2 d*=2 e*=2 f*=2", 3, "unknown"},
		{"a=1 b=1 c=2 d*=2 e*=2", 3, "c d e"},
		// A voter alone agrees with itself only.
		{"a=1 d*=2", 1, "unknown"},
		{"a=1 d*=2 e*=2", 1, "unknown"},
		{"a=1 d*=1 e*=2", 1, "e"},
	} {
		list := votes(c.votes)
		for range len(list) + 1 { // in any order
			v := tally(list, c.voters)
			got := strings.Join(v.Diverged, " ")
			switch {
			case v.Equal:
				got = "alike"
			case !v.Known:
				got = "unknown"
			}
			if got != c.want || v.Equal && len(v.Diverged) > 0 {
				t.Errorf("%s of %d voters: %s, want %s", c.votes, c.voters, got, c.want)
			}
			if len(list) > 0 {
				list = append(slices.Clone(list[1:]), list[0])
			}
		}
	}
}

// Of those that are wrong twice one goes: a leader first.
func TestOutlier(t *testing.T) {
	for _, c := range []struct{ first, second, want string }{
		{"", "", ""},
		{"c", "", ""},
		{"", "c", ""},
		{"b", "c", ""},
		{"c", "c", "c"},
		{"b c", "b c", "b"},
		{"b c d", "c d", "c"},
		{"b e", "b e", "e"}, // it leads
		{"e", "b", ""},
	} {
		wrong := func(s string) outcome { return outcome{Known: true, Diverged: strings.Fields(s)} }
		if got := outlier(wrong(c.first), wrong(c.second), "e"); got != c.want {
			t.Errorf("%q, then %q: %q, want %q", c.first, c.second, got, c.want)
		}
	}
}
