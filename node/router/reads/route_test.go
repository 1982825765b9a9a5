package reads

import (
	"testing"
	"time"
)

// replicaHere is the state of this node's replica of a group.
type replicaHere uint8

const (
	absent replicaHere = iota
	leading
	following
	passedOver
	unasked // The choice must not ask, since that may take a lock.
)

type fakePlacement struct {
	replica replicaHere
	asked   bool
}

func (p *fakePlacement) hosted() bool {
	p.asked = true
	return p.replica != absent
}

func (p *fakePlacement) follows() bool {
	p.asked = true
	return p.replica == following
}

func TestChooseRoute(t *testing.T) {
	var (
		defaults  = Config{}
		followers = Config{FollowerReads: true}
		stale     = Config{MaxStaleness: time.Second}
		balanced  = Config{Balance: RoundRobin}
		all       = Config{FollowerReads: true, MaxStaleness: time.Second, Balance: LeastOutstanding}

		plain    = readFlags{knowsFloor: true}
		readOnly = readFlags{knowsFloor: true, readOnly: true}
		hot      = readFlags{knowsFloor: true, hot: true}
	)
	for _, c := range []struct {
		name    string
		cfg     Config
		read    readFlags
		replica replicaHere
		want    Route
	}{
		{"plain", defaults, plain, unasked, toLeader},
		{"staleness without READONLY", stale, plain, unasked, toLeader},
		{"balanced", balanced, plain, unasked, toBalanced},

		{"follower reads", followers, plain, following, toOwnReplica},
		{"follower reads at the leader", followers, plain, leading, toLeader},
		{"follower reads without a replica", followers, plain, absent, toLeader},
		{"follower reads after a failure", followers, plain, passedOver, toLeader},
		{"follower reads come before balancing", all, plain, following, toOwnReplica},
		{"balancing after a failure", all, plain, passedOver, toBalanced},

		{"READONLY", defaults, readOnly, following, toOwnReplica},
		{"READONLY at the leader", defaults, readOnly, leading, toLeader},
		{"stale", stale, readOnly, following, Unconfirmed},
		{"stale at the leader", stale, readOnly, leading, Unconfirmed},
		{"stale after a failure", stale, readOnly, passedOver, Unconfirmed},
		{"stale without a replica", stale, readOnly, absent, toLeader},
		{"stale, routed again", stale, readFlags{readOnly: true}, following, toOwnReplica},

		{"hot at a follower", defaults, hot, following, toOwnReplica},
		{"hot at the leader", defaults, hot, leading, toLeader},
		{"hot after a failure", defaults, hot, passedOver, toLeader},
		{"hot without a replica", defaults, hot, absent, toAnyReplica},
		{"hot and balanced", balanced, hot, absent, toBalanced},

		{"in a wave", followers, readFlags{inWave: true}, unasked, toLeader},
		{"in a balanced wave", all, readFlags{inWave: true}, unasked, toBalanced},
		{"marked", all, readFlags{marked: true}, unasked, toLeader},
		{"large", all, readFlags{large: true, readOnly: true, knowsFloor: true}, unasked, Alone},
		{"large and marked", all, readFlags{large: true, marked: true}, unasked, noRoute},
	} {
		t.Run(c.name, func(t *testing.T) {
			group := fakePlacement{replica: c.replica}
			if got := chooseRoute(&c.cfg, c.read, &group); got != c.want {
				t.Errorf("route %d, want %d", got, c.want)
			}
			if c.replica == unasked && group.asked {
				t.Error("it asked where the replicas are")
			}
		})
	}
}
