package absence

import (
	"testing"

	"shardkv/internal/tooling/formattest"
)

func TestVersion8CallIsUnchanged(t *testing.T) {
	request, _ := wentOnCall.Request.Encode(300)
	formattest.Bytes(t, request, "\xac\x02")
	answer, _ := wentOnCall.Answer.Encode(true)
	formattest.Bytes(t, answer, "\x01")
}
