package router_test

import (
	"fmt"
	"testing"

	"shardkv/node/router"
)

// Way and Balance are aliases, into which apidiff does not look.
func TestReleasedAliases(t *testing.T) {
	ways := [router.Ways]router.Way{router.AtLeader, router.Forwarded, router.AtFollower, router.Stale}
	balances := []router.Balance{router.ToLeader, router.RoundRobin, router.LeastOutstanding}
	got := fmt.Sprintf("%v %d %d", ways, ways, balances)
	if want := "[leader forwarded follower stale] [0 1 2 3] [0 1 2]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
