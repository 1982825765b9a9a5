package node

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"shardkv/internal/consensus"
)

// If this fails, an operator reads of a leader and cannot tell which node it is, or
// of which group.
func TestLog(t *testing.T) {
	a, stranger := strings.Repeat("a", 32), strings.Repeat("0", 32)
	var out output
	quiet := new(atomic.Bool)
	n := &Node{log: slog.New(logged{
		Handler: slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelInfo, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}}),
		name: func(node string) string {
			if node == a {
				return "host-a"
			}
			return ""
		},
		quiet: quiet,
	})}
	for want, say := range map[string]func(){
		`level=INFO msg=leadership group=3 leader=host-a term=7`: func() { n.logOf(3).Info("leadership", "leader", a+".01234567", "term", 7) },
		`level=INFO msg=leadership group=ctrler leader=""`:       func() { n.logOf(0).Info("leadership", "leader", "") },
		`level=INFO msg="group created" group=4`:                 func() { n.logOf(0).Info("group created", "group", 4) },
		`level=INFO msg=m group=4 leader=host-a reason=r`:        func() { n.logOf(0).With("group", 4, "leader", a).Info("m", "reason", "r") },
		`level=WARN msg=m reason="no replica host-a.01234567 of group 2"`: func() {
			n.log.Warn("m", "reason", errors.New("no replica "+a+".01234567 of group 2"))
		},
		`level=WARN msg=m peer="{ID:host-a.1 Voter:true StandsStill:0s LosesPackets:false}"`: func() { n.log.Warn("m", "peer", consensus.Server{ID: a + ".1", Voter: true}) },
		`level=INFO msg=m server=` + stranger + `.1`:                                         func() { n.log.Info("m", "server", stranger+".1") },
		``:                          func() { n.logOf(1).Debug("m") },
		`level=ERROR msg=m group=1`: func() { quiet.Store(true); n.logOf(1).Warn("m"); n.logOf(1).Error("m"); quiet.Store(false) },
	} {
		out.b.Reset()
		say()
		if got := strings.TrimSpace(out.String()); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
