package config

import (
	"fmt"
	"testing"

	"shardkv/internal/tooling/formattest"
)

// Nodes of different releases must form a cluster with the same families.
func TestVersion6FamiliesAreUnchanged(t *testing.T) {
	formattest.Bytes(t, fmt.Append(nil, Default().Families().Lists()),
		"[[bull:{}:*] [queues queue:default] [unacked unacked_index] [{}\x06\x16*] [rq:*] [dramatiq dramatiq:*]]")
}
