package introspect

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFeedIsBoundedAndEndsWithItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f feed
		from, line := f.poll(fromNow).next, strings.Repeat("x", 1024-lineOverhead)
		for range 3000 {
			f.add(line)
		}
		if p := f.poll(from); len(p.lines) != 2048 || p.lost != 952 || p.next != 3000 {
			t.Errorf("%d lines, %d lost, next %d", len(p.lines), p.lost, p.next)
		}
		<-time.After(feedLease + time.Second)
		if f.add(line); f.active.Load() || f.lines != nil {
			t.Error("the feed goes on without a monitor")
		}
	})
}
