package cli

import (
	"strings"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/node/api"
)

func TestVerifyNamesTornKeys(t *testing.T) {
	v := api.Verification{Torn: adminapi.Torn{Count: 5, Keys: []adminapi.TornKey{
		{Key: "a\n\x1b[2J", Type: "set"}, {DB: 2, KeyBase64: "/w=="}, {Key: strings.Repeat("x", 30_000)},
	}}}
	text := verificationText(v)
	for _, want := range []string{"5 keys TORN\n", `the set "a\n\x1b[2J"`, `"\xff" in database 2`, `x"...`, "2 keys not shown"} {
		if !strings.Contains(text, want) || len(text) > 1000 {
			t.Errorf("want %s in a short text:\n%.2000s", want, text)
		}
	}
	if err := judge(v); err == nil || !strings.Contains(err.Error(), "DEL") {
		t.Errorf("the failure is %v", err)
	}
}
