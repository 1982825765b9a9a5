package reconcile

import (
	"strings"
	"testing"
)

// A server is a letter: upper case votes, "-" after it is dead, and "~" lags. A letter
// with "?" is only offered.
func TestWantedHosts(t *testing.T) {
	for _, c := range []struct {
		servers, wanted, pinned string
		outdated                bool
		want                    string
	}{
		{servers: "A B C d?", wanted: "abd", want: "add non-voter d"},
		{servers: "A B C d? e?", wanted: "abc", pinned: "e", want: "add non-voter e"},
		{servers: "A B C d~", wanted: "abd", want: "nothing"},
		{servers: "A B C d", wanted: "abd", want: "give the vote of c to d"},
		{servers: "A B C d", wanted: "abd", outdated: true, want: "nothing"},
		{servers: "A B C D", wanted: "bcd", want: "make a a non-voter"},
		{servers: "A B C D-", wanted: "abd", want: "make d a non-voter"},
		{servers: "A B- C d", wanted: "abd", want: "give the vote of b to d"},
		{servers: "A B c d", wanted: "abd", want: "make d a voter"},
		{servers: "A B c D", wanted: "abd", want: "remove c"},
		{servers: "A B c D", wanted: "abd", pinned: "c", want: "nothing"},
		{servers: "A B c D", wanted: "abd", outdated: true, want: "nothing"},
		{servers: "A B C d~ e", wanted: "abd", want: "nothing"},
		{servers: "A B C d~ e~", wanted: "abd", want: "remove e"},
		{servers: "A b", wanted: "b", want: "give the vote of a to b"},
	} {
		var servers []Server
		var candidates []Candidate
		for _, s := range strings.Fields(c.servers) {
			name, mark := strings.ToLower(s[:1]), s[1:]
			if mark != "?" {
				servers = append(servers, Server{ID: name, Name: name, Voter: name != s[:1], Reachable: mark != "-", CaughtUp: mark == ""})
			}
			if mark != "-" {
				candidates = append(candidates, Candidate{name, name})
			}
		}
		goal := Goal{Voters: len(c.wanted), Hosts: strings.Split(c.wanted, ""), Pinned: strings.Split(c.pinned, "")}
		if c.outdated {
			goal.Voters = 0
		}
		if got := new(Planner).Next(0, servers, candidates, goal).String(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
