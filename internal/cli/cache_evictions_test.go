package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"shardkv/internal/adminapi"
)

func TestWatchCachesSaysWhenItCannotTell(t *testing.T) { synctest.Test(t, testWatchCaches) }

func testWatchCaches(t *testing.T) {
	type answer struct {
		caches []adminapi.Cache
		err    error
	}
	whole := answer{caches: []adminapi.Cache{{}}}
	partial := answer{caches: []adminapi.Cache{{Incomplete: true}}}
	failed := answer{err: errLost}
	for name, tc := range map[string]struct {
		before, after answer
		want          string
	}{
		"complete":          {whole, whole, ""},
		"new cache":         {answer{}, partial, evictionsUnknown},
		"no caches":         {failed, answer{}, ""},
		"first failed":      {failed, whole, evictionsUnknown},
		"second failed":     {whole, failed, evictionsUnknown},
		"first incomplete":  {partial, whole, evictionsUnknown},
		"second incomplete": {whole, partial, evictionsUnknown},
	} {
		next := tc.before
		evictions := watchCaches(func() ([]adminapi.Cache, error) { return next.caches, next.err })
		next = tc.after
		if got := strings.Join(evictions().warnings, "; "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
