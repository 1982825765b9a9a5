package consensus

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

// If this fails, an operator reads warnings of the library that mean nothing, or
// misses one that does.
func TestLibraryLog(t *testing.T) { synctest.Test(t, testLibraryLog) }

func testLibraryLog(t *testing.T) {
	var out bytes.Buffer
	l := newLogger(slog.New(slog.NewTextHandler(&out, nil)))
	l.Info("entering follower state")
	l.Warn("heartbeat timeout reached, starting election", "last-leader-id", "")
	l.Warn("failed to contact quorum of nodes, stepping down")
	l.Error("failed to heartbeat to", "peer", "once")
	pass(persistFor)
	for range 3 {
		l.Error("failed to heartbeat to", "peer", "a")
		pass(persistFor / 2)
	}
	l.Error("failed to heartbeat to", "peer", "b") // of late already
	var lines []string
	for line := range strings.Lines(out.String()) {
		_, text, _ := strings.Cut(line, " ")
		lines = append(lines, strings.TrimSpace(text))
	}
	want := `level=WARN msg="raft: failed to contact quorum of nodes, stepping down"|level=WARN msg="raft: failed to heartbeat to" peer=a`
	if got := strings.Join(lines, "|"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
