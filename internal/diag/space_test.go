package diag

import (
	"strings"
	"testing"
)

func TestPrefixOf(t *testing.T) {
	for _, c := range []struct{ key, within, want string }{
		{"session:abc", "", "session:"},
		{"site12:page:1", "", "site12:"},
		{"site12:page:1", "site12:", "site12:page:"},
		{"user1234:cart", "", "user"},
		{"user7", "", "user"},
		{"celery", "", "celery"},
		{"session:fa3b91c0-77", "session:", "session:"},
		{"42", "", ""},
		{"img/logo.png", "", "img/"},
		{"user:", "user:", "user:"},
		{"", "", ""},
		{strings.Repeat("x", 500) + ":", "", strings.Repeat("x", maxPrefix)},
	} {
		if got := string(PrefixOf([]byte(c.key), len(c.within))); got != c.want {
			t.Errorf("%q within %q: %q, want %q", c.key, c.within, got, c.want)
		}
	}
}

func TestCut(t *testing.T) {
	for text, want := range map[string]string{"abcd": "abcd", "abcde": "abcd", "abc€": "abc", "\x80\x80\x80\x80\x80": "\x80\x80\x80\x80"} {
		if got := Cut(text, 4); got != want || Raw("", Base64(got+"\xff")) != got+"\xff" {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
