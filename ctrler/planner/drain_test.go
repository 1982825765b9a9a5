package planner

import (
	"strings"
	"testing"

	"shardkv/ctrler/planner/layout"
)

func TestDrainWarnsOfALostZone(t *testing.T) {
	for zones, warns := range map[string]bool{ // the first host is drained
		"z1 z2 z3 z3": true,
		"z1 z2 z2 z2": true,
		"z1 z1 z2 z3": false,
		"z1 z2 z3 z4": false,
		"z1 z1 z1 z1": false,
	} {
		var in Input
		for i, zone := range strings.Fields(zones) {
			in.Hosts = append(in.Hosts, Host{Name: string(rune('a' + i)), Host: layout.Host{Auto: true, Zone: zone, Weight: 1}})
		}
		if got := DrainWarning(in, "a"); strings.Contains(got, "last host in zone z1") != warns {
			t.Errorf("%s: got %q, want a warning: %v", zones, got, warns)
		}
	}
}
