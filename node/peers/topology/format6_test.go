package topology

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/node/peers/hostinfo"
)

func TestVersion6IsUnchanged(t *testing.T) {
	host := hostinfo.Host{Auto: true, Weight: 0.5, MinGroups: 2, MinFree: 3, MaxGroups: 4, Sentinel: "host:26379"}
	report := Report{Node: "id", Name: "name", Host: host, Withdrawn: []shard.GID{5}}
	formattest.Codec(t, report, Report.Append, ReadReport,
		"\x03\x02id\x04name\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x80\x80\x80\x80\x80\x80\x80\xf0?"+
			"\x00\x00\x00\x00\x01\x05\x02\x03\x04\nhost:26379")
}
