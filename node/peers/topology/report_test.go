package topology

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
	"shardkv/node/peers/hostinfo"
)

// Released nodes refuse a report with more bytes than they know.
func TestHostFollowsTheReleasedFields(t *testing.T) {
	old := Report{Node: "a", Name: "host-a", askerRemoved: true}
	full := old
	full.Host = hostinfo.Host{Auto: true, Zone: "eu-1a", Weight: 0.5, MaxReplicas: 8, Seed: true, Free: 1 << 40}
	full.Withdrawn = []shard.GID{0, 1001}
	released := []byte("\x03\x01a\x06host-a\x00\x00\x00\x00\x00\x00\x00\x00\x01")
	if got := old.Append(nil); !bytes.Equal(got, released) {
		t.Errorf("without a host: %q", got)
	}
	if got := full.Append(nil); !bytes.HasSuffix(got, shard.AppendGIDs(nil, full.Withdrawn)) {
		t.Errorf("at version 3: %q", got)
	}
	full.Host.MinGroups, full.Host.MinFree = 3, 1<<30
	if got := full.Append(nil); !bytes.HasSuffix(got, wire.AppendUvarints(nil, 3, 1<<30)) {
		t.Errorf("at version 4: %q", got)
	}
	for _, full.Host.MaxGroups = range []int{0, 5} {
		for _, full.Host.Sentinel = range []string{"", "host:26379"} {
			r := wire.NewReader(full.Append(nil))
			if got := ReadReport(r); r.Close() != nil || !reflect.DeepEqual(got, full) {
				t.Errorf("got %+v, %v", got, r.Err())
			}
		}
	}
}
