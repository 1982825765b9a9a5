package backups

import (
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/calltest"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded[request](t, "0.3.0/control_request.gob")
	calltest.Recorded[backup.State](t, "0.3.0/control_answer.gob")
	calltest.Recorded[history](t, "0.3.0/history_request.gob")
	calltest.Recorded[backup.PageRequest](t, "0.3.0/page_request.gob")
	calltest.Recorded[backup.Cursor](t, "0.3.0/page_cursor.json")
}
