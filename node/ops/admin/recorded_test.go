package admin

import (
	"testing"

	"shardkv/ctrler/permit"
	"shardkv/internal/tooling/calltest"
	"shardkv/internal/tooling/formattest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.4.0/usage.json", usageCall.Answer)

	calltest.Recorded(t, "0.5.0/usage.json", usageCall.Answer)

	calltest.Recorded(t, "0.8.0/permits_answer.json", readPermitsCall.Answer)
	calltest.Recorded(t, "0.8.0/process_answer.json", processCall.Answer)
	calltest.Recorded(t, "0.8.0/settings_answer.json", settingsCall.Answer)
}

func TestVersion8PermitsAreUnchanged(t *testing.T) {
	request, _ := storePermitsCall.Request.Encode(permit.Table{Num: 2, Layout: 3, Permits: []permit.Permit{{Node: "a", Process: 4, Granted: 5}}})
	formattest.Bytes(t, request, "\x02\x03\x01\x01a\x04\x0a")
}
