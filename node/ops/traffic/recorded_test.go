package traffic

import (
	"testing"

	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/report.gob", reportCall.Answer)

	calltest.Recorded(t, "0.5.0/report.gob", reportCall.Answer)
	calltest.Recorded(t, "0.5.0/hour.gob", hourCall.Answer)
}
