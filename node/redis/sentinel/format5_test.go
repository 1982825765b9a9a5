package sentinel

import (
	"fmt"
	"net/netip"
	"testing"

	"shardkv/internal/tooling/formattest"
)

func TestVersion5BucketsAreUnchanged(t *testing.T) {
	var got []int
	for _, client := range []string{"192.0.2.1", "192.0.2.2", "2001:db8::1"} {
		got = append(got, bucketOf(netip.MustParseAddr(client)))
	}
	formattest.Bytes(t, fmt.Append(nil, got), "[41 199 0]")
}
