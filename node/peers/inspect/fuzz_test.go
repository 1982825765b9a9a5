package inspect

import (
	"testing"
	"time"

	"shardkv/internal/tooling/wiretest"
	"shardkv/migrate"
	"shardkv/migrate/driver"
)

func FuzzShardReport(f *testing.F) {
	pull := &driver.Progress{From: 1, Num: 2, Bytes: 3, Again: 4, Started: time.UnixMilli(5), WaitsFor: "group 1"}
	wiretest.Fuzz(f, readShards, func(s ShardReport) []byte { return s.append(nil) },
		ShardReport{Config: 3, Leading: true, Shards: []Shard{{Shard: 1, Status: migrate.Pulling, Num: 2, Peer: 3, Keys: 4, Bytes: 5, Pull: pull}, {}}})
}
