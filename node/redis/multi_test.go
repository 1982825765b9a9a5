package redis

import (
	"sync/atomic"
	"testing"
)

// Clients look at the reply to EXEC, and take -EXECABORT as final.
func TestExecBeforeJoiningCanBeRetried(t *testing.T) {
	var joined atomic.Bool
	k := dial(t, serve(t, newFake(), func(c *Config) {
		c.Joined = joined.Load
	}))
	k.pipe("MULTI;PUBLISH c m;EXEC")
	k.replies("OK", "-TRYAGAIN", "-TRYAGAIN")
	k.pipe("MULTI;NOSUCH;PUBLISH c m;EXEC")
	k.replies("OK", "-ERR", "-TRYAGAIN", "-EXECABORT")

	k.pipe("MULTI;PUBLISH c m")
	k.replies("OK", "-TRYAGAIN")
	joined.Store(true)
	k.pipe("INCR a;EXEC;GET a")
	k.replies("QUEUED", "-TRYAGAIN", "_")
}
