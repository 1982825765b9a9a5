package rediscopy

import "testing"

func TestPositionContinues(t *testing.T) {
	primary := position{Process: "p", ID: "a", Offset: 100}
	replica := position{Process: "r", Replica: true, ID: "a", Offset: 100}
	for _, c := range []struct {
		what     string
		old, now position
		want     bool
	}{
		{"more writes", primary, position{Process: "p", ID: "a", Offset: 200}, true},
		{"a first replica", primary, position{Process: "p", ID: "b", Offset: 100}, true},
		{"a restart", primary, position{Process: "q", ID: "b"}, false},
		{"another, busier server", primary, position{Process: "q", ID: "b", Offset: 900}, false},
		{"a failover to a replica in sync", primary, position{Process: "r", ID: "b", Offset: 150, FormerID: "a", FormerOffset: 100}, true},
		{"a failover to a stale replica", primary, position{Process: "r", ID: "b", Offset: 900, FormerID: "a", FormerOffset: 99}, false},
		{"a stale replica at the address", primary, position{Process: "r", Replica: true, ID: "a", Offset: 99}, false},
		{"it became a replica of another", primary, position{Process: "p", Replica: true, ID: "b", Offset: 900}, false},
		{"and was promoted again", primary, position{Process: "p", ID: "c", Offset: 900, FormerID: "b", FormerOffset: 900}, false},
		{"a replica has restarted and caught up", replica, position{Process: "s", Replica: true, ID: "a", Offset: 100}, true},
		{"a replica's primary has restarted", replica, position{Process: "r", Replica: true, ID: "b", Offset: 900}, false},
		{"a server without ids runs on", position{Process: "p", Offset: 5}, position{Process: "p", Offset: 5}, true},
		{"a server without ids has gone back", position{Process: "p", Offset: 5}, position{Process: "p", Offset: 4}, false},
	} {
		if got := c.now.continues(c.old); got != c.want {
			t.Errorf("%s: got %v", c.what, got)
		}
	}
}
