package execute

import "testing"

// If this fails, a forwarded script in doubt leaves its subscribers connected, or disconnects all without need.
func TestMayPublish(t *testing.T) {
	for _, tc := range []struct {
		source, arg string
		want        bool
	}{
		{"redis.call('Publish', 'c', 'm')", "", true},
		{"redis.call(ARGV[1], 'c', 'm')", "SPUBLISH", true},
		{"redis.call('SET', 'k', ARGV[1])", "published today", false},
	} {
		e := evalCall{source: tc.source, args: [][]byte{[]byte(tc.arg)}}
		if got := e.mayPublish(); got != tc.want {
			t.Errorf("%s with %q: got %t", tc.source, tc.arg, got)
		}
	}
}
