package backups

import (
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/calltest"
	"shardkv/node/internal/peercall"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/control_request.gob", controlCall.Request)
	calltest.Recorded(t, "0.3.0/control_answer.gob", controlCall.Answer)
	calltest.Recorded(t, "0.3.0/history_request.gob", historyCall.Request)
	calltest.Recorded(t, "0.3.0/page_request.gob", pageRequestCodec)
	calltest.Recorded(t, "0.3.0/page_cursor.json", peercall.JSON[backup.Cursor]())

	calltest.Recorded(t, "0.4.0/page_request.gob", pageRequestCodec)
	calltest.Recorded(t, "0.4.0/page_cursor.json", peercall.JSON[backup.Cursor]())
}
