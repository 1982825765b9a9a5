package backups

import (
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/calltest"
	"shardkv/node/peers/peercall"
)

func TestReleasedMessages(t *testing.T) {
	calltest.Recorded(t, "0.3.0/control_request.gob", controlCall.Request)
	calltest.Recorded(t, "0.3.0/control_answer.gob", controlCall.Answer)
	calltest.Recorded(t, "0.3.0/history_request.gob", historyCall.Request)
	calltest.Recorded(t, "0.3.0/page_request.gob", pageRequestCodec)
	calltest.Recorded(t, "0.3.0/page_cursor.json", peercall.JSON[backup.Cursor]())

	calltest.Recorded(t, "0.4.0/page_request.gob", pageRequestCodec)
	calltest.Recorded(t, "0.4.0/page_cursor.json", peercall.JSON[backup.Cursor]())

	calltest.Recorded(t, "0.5.0/known_answer.gob", knownCall.Answer)
	calltest.Recorded(t, "0.5.0/history_file.json", peercall.JSON[history]())
	calltest.Recorded(t, "0.5.0/cut_request.json", peercall.JSON[backup.CutRequest]())
	calltest.Recorded(t, "0.5.0/cut.json", peercall.JSON[backup.Cut]())
	calltest.Recorded(t, "0.5.0/marker.json", peercall.JSON[backup.Marker]())
	calltest.Recorded(t, "0.5.0/keys_answer.json", peercall.JSON[backup.KeysAnswer]())
	calltest.Recorded(t, "0.5.0/functions_request.json", peercall.JSON[backup.FunctionsRequest]())
	calltest.Recorded(t, "0.5.0/functions_answer.json", peercall.JSON[backup.FunctionsAnswer]())
	calltest.Recorded(t, "0.5.0/control_request.gob", controlCall.Request)
	calltest.Recorded(t, "0.5.0/control_answer.gob", controlCall.Answer)
	calltest.Recorded(t, "0.5.0/page_request.gob", pageRequestCodec)
	calltest.Recorded(t, "0.5.0/page_cursor.json", peercall.JSON[backup.Cursor]())

	calltest.Recorded(t, "0.7.0/page_request.gob", pageRequestCodec)
	calltest.Recorded(t, "0.7.0/cut_request.json", peercall.JSON[backup.CutRequest]())
	calltest.Recorded(t, "0.7.0/cut.json", peercall.JSON[backup.Cut]())
	calltest.Recorded(t, "0.7.0/settings_request.json", peercall.JSON[backup.SettingsRequest]())
	calltest.Recorded(t, "0.7.0/settings_answer.json", peercall.JSON[backup.SettingsAnswer]())

	calltest.Recorded(t, "0.8.0/history_request.gob", historyCall.Request)
	calltest.Recorded(t, "0.8.0/known_answer.gob", knownCall.Answer)
	calltest.Recorded(t, "0.8.0/history_file.json", peercall.JSON[history]())
	calltest.Recorded(t, "0.8.0/cut.json", peercall.JSON[backup.Cut]())
	calltest.Recorded(t, "0.8.0/page.json", peercall.JSON[backup.Page]())
	calltest.Recorded(t, "0.8.0/marker.json", peercall.JSON[backup.Marker]())
	calltest.Recorded(t, "0.8.0/settings_request.json", peercall.JSON[backup.SettingsRequest]())
	calltest.Recorded(t, "0.8.0/settings_answer.json", peercall.JSON[backup.SettingsAnswer]())
	calltest.Recorded(t, "0.8.0/role_request.json", peercall.JSON[backup.RoleRequest]())
	calltest.Recorded(t, "0.8.0/site.json", peercall.JSON[backup.Site]())
}
