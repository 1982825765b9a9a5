package shard

import (
	"fmt"
	"testing"

	"shardkv/internal/tooling/formattest"
)

func TestVersion5IsUnchanged(t *testing.T) {
	families, err := ParseFamilies([][]string{{"rq:*", "jobs"}, {"bull:{}:*"}})
	if err != nil {
		t.Fatal(err)
	}
	config := Config{Num: 7, Owners: []GID{5, 5, 5, 0}, Groups: map[GID]Group{5: {Epoch: 6, Members: []string{"host"}}}, Families: families}
	formattest.Codec(t, config, Config.Append, ReadConfig,
		"\x02\x02\x02\x04rq:*\x04jobs\x01\tbull:{}:*\a\x04\x05\x03\x00\x01\x01\x05\x06\x01\x04host")

	// A key is stored in the shard of its slot.
	var slots []uint16
	for _, key := range []string{"rq:a", "jobs", "jobs2", "rq:{tag}", "bull:mail:1:2", "bull:mail", "bull::1"} {
		slots = append(slots, families.Slot([]byte(key)))
	}
	formattest.Bytes(t, fmt.Append(nil, slots), "[12115 12115 11358 8338 4247 10669 7995]")
}
