package consensus

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/reconcile"
)

func TestCaughtUpCountsBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a")
		w.start("b")
		if l.CaughtUp("b") {
			t.Error("a stranger has caught up")
		}
		if err := l.AddNonvoter(context.Background(), "b"); err != nil {
			t.Fatal(err)
		}
		w.until(5*time.Second, "b caught up", func() bool { return l.CaughtUp("b") })
		w.stop("b")
		entry := strings.Repeat("x", 1<<20)
		if w.propose(l, entry); !l.CaughtUp("b") {
			t.Error("one entry behind is too far")
		}
		for range reconcile.MaxLagBytes/len(entry) + 1 {
			w.propose(l, entry)
		}
		if lag, known := l.Lag("b"); !known || lag > reconcile.MaxLag || l.CaughtUp("b") {
			t.Errorf("%d large entries behind (known %t): caught up %t", lag, known, l.CaughtUp("b"))
		}
	})
}
