package topology

import (
	"testing"

	"shardkv/internal/tooling/formattest"
)

func TestVersion8IsUnchanged(t *testing.T) {
	replica := Replica{GID: 3, Epoch: 4, Server: "server", Running: true, Closed: true, Point: 300, Leader: "leader", Term: 5, Commit: 6}
	formattest.Codec(t, replica, Replica.append, readReplica,
		"\x03\x04\x06server\x00\x02\xd8\x04\x06leader\x05\x00\x00\x06\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00")
}
