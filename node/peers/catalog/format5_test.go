package catalog

import (
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/settings"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion5IsUnchanged(t *testing.T) {
	registry := Registry{At: 2, Cluster: placement.Cluster{ID: "id", Shards: 3}, UsersID: 4}
	check := func(released string) {
		t.Helper()
		formattest.Bytes(t, registry.append(nil), released)
		got := readRegistry(wire.NewReader([]byte(released)))
		if got.UsersID != registry.UsersID || got.Settings != registry.Settings {
			t.Errorf("read %+v", got)
		}
	}
	check("\x02\x01\x02id\x00\x03\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x04")
	registry.Settings = settings.Settings{Num: 5, Events: "KEA"}
	check("\x02\x01\x02id\x00\x03\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x05\x03KEA\x04")
}
