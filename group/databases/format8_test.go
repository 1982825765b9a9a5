package databases

import (
	"testing"

	"shardkv/internal/settings"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion8IsUnchanged(t *testing.T) {
	table := &Table{Sweep: []byte("sweep")}
	table.Caches.Num = 12
	table.Caches.List = []settings.Cache{{DB: 13, Size: 14}}
	table.Caches.Contents = []Contents{{Measured: AllMeasured}}
	table.Role = standby.State{
		Role: standby.Promoting, Term: 4, Steps: 5,
		Point: standby.Point{Number: 6, ID: "id", Time: 7, Cluster: "east"},
		Run:   standby.Run{First: 8, Target: standby.Point{Number: 9, ID: "target", Time: 10, Cluster: "west"}, Reload: true},
	}
	read := func(r *wire.Reader) *Table {
		decoded, err := Decode(r.Rest())
		if err != nil {
			t.Error(err)
		}
		return decoded
	}
	formattest.Codec(t, table, (*Table).Append, read,
		"\x04\x03\x04\b\x05\x06\a\x02id\x04east\t\n\x06target\x04west\x01\x03\f\x01\r\x0e\x00\x00\x00\x00\x00\x00\x01\x00\x80\x80\x80\x80\x80\x80\x80\b\x00\x00\x00\x05sweep\x00\x00\x00")
}
