package topology

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/node/peers/hostinfo"
)

func TestVersion5IsUnchanged(t *testing.T) {
	host := hostinfo.Host{Auto: true, Zone: "zone", Weight: 0.5, MaxReplicas: 2, Free: 3, MinGroups: 4, MinFree: 5, MaxGroups: 6}
	report := Report{Node: "id", Name: "name", Host: host, Withdrawn: []shard.GID{7}}
	formattest.Codec(t, report, Report.Append, ReadReport,
		"\x03\x02id\x04name\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x04zone\x80\x80\x80\x80\x80\x80\x80\xf0?\x02\x03"+
			"\x00\x00\x01\a\x04\x05\x06")
}
