package glob

import (
	"slices"
	"testing"
)

func TestFilter(t *testing.T) {
	keys := []string{"", "a,b", "session:1", "user:1", "user:tmp", "User:2"}
	for _, test := range []struct {
		filter Filter
		want   []string
	}{
		{Filter{}, keys},
		{Filter{Match: []string{"*"}}, keys},
		{Filter{Match: []string{"user:*", "a,b"}}, []string{"a,b", "user:1", "user:tmp"}},
		{Filter{Exclude: []string{"session:*", "[uU]ser:?"}}, []string{"", "a,b", "user:tmp"}},
		{Filter{Match: []string{"user:*", "user:tmp"}, Exclude: []string{"*:tmp"}}, []string{"user:1"}},
		{Filter{Exclude: []string{"*"}}, nil},
	} {
		got := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !test.filter.Keeps([]byte(key)) })
		if !slices.Equal(got, test.want) {
			t.Errorf("%+v keeps %q, want %q", test.filter, got, test.want)
		}
	}
}
