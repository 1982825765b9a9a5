package topology

import (
	"testing"

	"shardkv/internal/tooling/formattest"
	"shardkv/node/peers/hostinfo"
)

func TestMachineIsUnchanged(t *testing.T) {
	report := Report{Node: "id", Name: "name", Host: hostinfo.Host{Auto: true, Weight: 0.5, MinGroups: 2, MinFree: 3, Machine: "machine"}}
	formattest.Codec(t, report, Report.Append, ReadReport,
		"\x03\x02id\x04name\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x80\x80\x80\x80\x80\x80\x80\xf0?"+
			"\x00\x00\x00\x00\x00\x02\x03\x00\x00\amachine")
}
