package cli

import (
	"strings"
	"testing"

	"shardkv/node/api"
)

func TestHotKeysStayText(t *testing.T) {
	long := strings.Repeat("k", maxShownKey)
	for want, k := range map[string]api.HotKey{
		"user:1":      {Key: "user:1"},
		`""`:          {},
		`"a "`:        {Key: "a "},
		`"\x1b[2J\n"`: {Key: "\x1b[2J\n"},
		`"a\u202eb"`:  {Key: "a\u202eb"},
		`"\xff"`:      {Key: "\ufffd", KeyBase64: "/w=="},
		long + "…":    {Key: long + "more"},
	} {
		if got := hotKeysText(api.Traffic{Keys: []api.HotKey{k}}); !strings.Contains(got, "  "+want+"\n") {
			t.Errorf("want %s in %q", want, got)
		}
	}
}
