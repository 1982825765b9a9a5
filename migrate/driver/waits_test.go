package driver

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/migrate"
)

func TestAConfigIsBlamedOnlyIfAllReplicasAreEarly(t *testing.T) {
	follower := fmt.Errorf("n2: %w", &machine.RefusedError{Outcome: migrate.Early})
	for want, err := range map[string]error{
		"not yet at config 5": errors.Join(follower, follower),
		"n1 does not answer":  errors.Join(errors.New("n1 does not answer"), follower),
	} {
		d := New(Config{})
		d.waits(migrate.Task{Kind: migrate.Pull, Num: 5, Peer: 1}, err)
		if got := d.Progress()[0].WaitsFor; !strings.HasPrefix(got, "group 1: "+want) {
			t.Errorf("waits for %q, want %q", got, want)
		}
	}
}
