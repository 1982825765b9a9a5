package delivery

import (
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// Every reason has a reply of one line with a code of the contract.
func TestTexts(t *testing.T) {
	want := map[Cause]string{
		Late: "TRYAGAIN", NoOwner: "CLUSTERDOWN", NoLeader: "CLUSTERDOWN", Moving: "TRYAGAIN", NotOwned: "TRYAGAIN",
		Overloaded: "TRYAGAIN", Unreachable: "TRYAGAIN", Closing: "TRYAGAIN", Misrouted: "ERR",
	}
	for kind, code := range want {
		if got := (Reason{kind, 3, 5}).Text(); !strings.HasPrefix(got, code+" ") || strings.ContainsAny(got, "\r\n") {
			t.Errorf("%d: %q, want %s", kind, got, code)
		}
	}
}

// A peer sees only the text, and must derive the same code from it.
func TestCodesAgreeWithTexts(t *testing.T) {
	for cause := range Locked + 1 {
		err := Reason{Cause: cause}.Err()
		if want := kv.ErrorReply(err.Text).Code(); err.Code != want {
			t.Errorf("%v: code %d, want %d", err, err.Code, want)
		}
	}
}
