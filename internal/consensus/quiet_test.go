package consensus

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// failOnWrite fails a test with each line of a log, until the test cleans up.
type failOnWrite struct{ t *testing.T }

func (w failOnWrite) Write(line []byte) (int, error) {
	if w.t.Context().Err() == nil {
		w.t.Errorf("%s", line)
	}
	return len(line), nil
}

// A replica moves to a new server, which opens a moment late and needs a snapshot.
func TestHealthyMoveLogsNoWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		w, level := newWorld(t), new(slog.LevelVar)
		level.Set(slog.LevelError)
		logged := func(c *Config) {
			c.Log = slog.New(slog.NewTextHandler(failOnWrite{t}, &slog.HandlerOptions{Level: level}))
		}
		w.tune = logged
		l, all := lag(w)
		w.tune = logged
		must(l.Remove(t.Context(), "c"))
		pass(time.Minute)
		level.Set(slog.LevelWarn)

		must(l.AddNonvoter(t.Context(), "d"))
		pass(time.Second)
		w.start("d")
		w.same(all...)
		must(l.AddVoter(t.Context(), "d"))
		pass(time.Second)
		must(l.Transfer(t.Context(), "d"))
		must(w.leader(l.c.ID).Remove(t.Context(), l.c.ID))
		pass(time.Minute)
		if n := w.machine("d").installs; n != 1 {
			t.Errorf("%d installations", n)
		}
	})
}
