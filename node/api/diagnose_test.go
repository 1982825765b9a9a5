package api_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/apitest"
	"shardkv/node/api"
)

// TestDiagnose: what a person reads first, for each thing that can be wrong.
func TestDiagnose(t *testing.T) {
	yes, no := true, false
	dead := func(servers []api.Server, names ...string) {
		for i := range servers {
			for _, name := range names {
				if servers[i].Node == name {
					servers[i].Alive = false
				}
			}
		}
	}
	everywhere := func(s *api.Status, names ...string) {
		for i := range s.Members {
			s.Members[i].Alive = s.Members[i].Alive && !slices.Contains(names, s.Members[i].Node)
		}
		dead(s.Ctrler.Servers, names...)
		for _, g := range s.Groups {
			dead(g.Servers, names...)
		}
	}
	move := func(waits string, shards ...int) (out []api.Migration) {
		for _, n := range shards {
			out = append(out, api.Migration{Shard: n, From: 1, To: 2, ConfigNum: 3, State: "pulling", Started: apitest.Started, WaitsFor: waits})
		}
		return out
	}
	for _, c := range []struct {
		name  string
		edit  func(*api.Status)
		after time.Duration // since apitest.Started
		want  []string
	}{
		{"all well", func(*api.Status) {}, 0, nil},
		{"a short move", func(s *api.Status) { s.Migrations = move("", 1) }, 29 * time.Second, nil},
		{"not formed", func(s *api.Status) { *s = api.Status{Cluster: s.Cluster, Members: s.Members[:2]}; s.Cluster.ID = "" }, 0, []string{
			"the cluster has not formed: 3 ctrler nodes are wanted and host-a and host-b are heard: start the others, or check gossip.join, gossip.key and cluster.name there",
		}},
		{"nobody there", func(s *api.Status) { *s = api.Status{Cluster: s.Cluster}; s.Cluster.ID = "" }, 0, []string{
			"the cluster has not formed: 3 ctrler nodes are wanted and none is heard: start the others, or check gossip.join, gossip.key and cluster.name there",
		}},
		{"a group without enough nodes", func(s *api.Status) {
			s.Groups = append(s.Groups, api.Group{GID: 4})
			s.Members[0].Groups = append(slices.Clone(s.Members[0].Groups), 4)
		}, 0, []string{"group 4 has not formed: 3 nodes have to have it in their roles.groups, and host-a is heard"}},
		{"one host down", func(s *api.Status) { everywhere(s, "host-c"); s.Groups[2].Leader = "host-a" }, 0, []string{
			"the ctrler, group 1, group 2 and group 3 have 2 of 3 voters alive: host-c does not answer: start it; if it is gone for good, run `shardkv node remove host-c`",
		}},
		{"a host of another release", func(s *api.Status) { everywhere(s, "host-b", "host-c"); s.Members[2].Deaf = true }, 0, []string{
			"the ctrler, group 1 and group 2 have 1 of 3 voters alive: host-b does not answer: start it; host-c runs, but does not answer this node: check the network to the peer port there, and that all nodes run the same release; if the majority is lost for good, run the `recover` or `abandon` command above",
			"group 3 has 1 of 3 voters alive: host-b does not answer: start it; host-c runs, but does not answer this node: check the network to the peer port there, and that all nodes run the same release; if it is gone for good, run `shardkv node remove host-b`",
		}},
		{"two hosts down", func(s *api.Status) {
			everywhere(s, "host-b", "host-c")
			for i := range s.Groups {
				s.Groups[i].Leader = ""
			}
			s.Ctrler.Leader = ""
		}, 0, []string{
			"the ctrler has no leader: the config cannot change, though groups serve without it; host-b and host-c do not answer: start them; if the majority is lost for good, run `shardkv ctrler recover --from host-a`",
			"group 1 has no leader: its 8 shards are not served; host-b and host-c do not answer: start them; if the majority is lost for good, run `shardkv group recover 1 --from host-a`",
			"group 2 has no leader: its 8 shards are not served; host-b and host-c do not answer: start them; if the majority is lost for good, run `shardkv group recover 2 --from host-a`",
			"the ctrler, group 1 and group 2 have 1 of 3 voters alive: host-b and host-c do not answer: start them; if the majority is lost for good, run the `recover` or `abandon` command above",
			"group 3 has 1 of 3 voters alive: host-b and host-c do not answer: start them; if they are gone for good, run `shardkv node remove host-b` and `shardkv node remove host-c`",
		}},
		{"two disks lost", func(s *api.Status) {
			dead(s.Groups[0].Servers, "host-b", "host-c")
			s.Groups[0].Leader = ""
			for i := range s.Groups[0].Servers {
				s.Groups[0].Servers[i].Wiped = s.Groups[0].Servers[i].Node != "host-a"
			}
		}, 0, []string{
			"group 1 has no leader: its 8 shards are not served; host-b and host-c came back without the data, and no majority is left to take them in: put the data directories of before back there; if the majority is lost for good, run `shardkv group recover 1 --from host-a`",
			"group 1 has 1 of 3 voters alive: host-b and host-c came back without the data, and no majority is left to take them in: put the data directories of before back there; if the majority is lost for good, run the `recover` or `abandon` command above",
		}},
		{"an election", func(s *api.Status) { s.Groups[0].Leader, s.Groups[0].Shards = "", 1 }, 0, []string{
			"group 1 has no leader: its 1 shard is not served; its nodes are electing one; if this stays, check the network between them",
		}},
		{"a dead group that has left with its data", func(s *api.Status) { s.Groups[2].Leader, s.Groups[2].Unserved = "", 5 }, 0, []string{
			"group 3 has no leader: its 5 shards are not served; its nodes are electing one; if this stays, check the network between them",
		}},
		{"a move that waits for a group outside the config", func(s *api.Status) {
			s.Groups[2].Leader, s.Migrations = "", []api.Migration{{From: 3, To: 1, State: "gcing", Started: apitest.Started}}
		}, 0, []string{
			"group 3 has no leader: 1 move waits for it; its nodes are electing one; if this stays, check the network between them",
		}},
		{"a group without a running voter", func(s *api.Status) { s.Groups[2].Leader, s.Groups[2].Servers = "", nil }, 0, []string{
			"group 3 has no leader: none of its voters runs; the replicas on host-a, host-b and host-c are being opened or made anew; if this stays, see the log there",
		}},
		{"no password anywhere", func(s *api.Status) { s.Members[0].HasPassword = &no }, 0, nil},
		{"a password beside nodes that cannot tell", func(s *api.Status) { s.Members[0].HasPassword = &yes }, 0, nil},
		{"a missing password", func(s *api.Status) { s.Members[0].HasPassword, s.Members[2].HasPassword = &yes, &no }, 0, []string{
			"host-c has no client.password, unlike other nodes: anybody can read and change all data there; set it or [[users]], and send SIGHUP to the node",
		}},
		{"a silent ctrler", func(s *api.Status) {
			s.Ctrler = api.Ctrler{}
			s.Members[0].Ctrler, s.Members[1].Alive, s.Members[2].Alive = false, false, false
		}, 0, []string{
			"the ctrler has no leader: the config cannot change, though groups serve without it; none of its nodes answers: start them; if the majority is lost for good, run `shardkv ctrler recover --from NODE` once a replica runs",
		}},
		{"a ctrler that starts", func(s *api.Status) { s.Ctrler = api.Ctrler{}; s.Members[2].Alive = false }, 0, []string{
			"the ctrler has no leader: the config cannot change, though groups serve without it; the replicas on host-a and host-b are being opened or made anew; if this stays, see the log there; if the majority is lost for good, run `shardkv ctrler recover --from NODE` once a replica runs",
		}},
		{"no group in the config", func(s *api.Status) { s.Groups[0].InConfig, s.Groups[1].InConfig = false, false }, 0, []string{
			"no group is in the config, so nothing can be stored: `shardkv group join 1` gives the shards to group 1",
		}},
		{"no group formed", func(s *api.Status) { s.Groups = nil }, 0, []string{
			"no group has formed, so nothing can be stored: a group forms once 3 nodes have it in their roles.groups",
		}},
		{"few voters", func(s *api.Status) { s.Groups[0].Servers = s.Groups[0].Servers[:2] }, 0, []string{
			"group 1 has 2 voters and 3 are wanted: start another node with that role, or wait until a new copy has caught up",
		}},
		{"a dead spare", func(s *api.Status) {
			s.Groups[1].Servers[2].Voter = false
			s.Groups[1].Servers[2].Alive = false
			s.Members[2].Alive = false
			s.Cluster.GroupReplicas = 2
		}, 0, []string{
			"host-c does not answer: its further copy of group 2 falls behind; start it; if it is gone for good, run `shardkv node remove host-c`",
		}},
		{"a spare that runs", func(s *api.Status) {
			s.Groups[1].Servers[2].Voter, s.Groups[1].Servers[2].Alive = false, false
			s.Members[2].Alive, s.Members[2].Deaf = false, true
			s.Cluster.GroupReplicas = 2
		}, 0, []string{
			"host-c does not answer: its further copy of group 2 falls behind; check the network to the peer port there, and that all nodes run the same release",
		}},
		{"a role given up", func(s *api.Status) {
			dead(s.Ctrler.Servers, "host-b")
			dead(s.Groups[1].Servers, "host-c")
			s.Members[1].Ctrler, s.Members[2].Groups = false, []uint32{1, 3}
		}, 0, []string{
			"the ctrler has 2 of 3 voters alive: host-b runs without that role: put it back there, or start another node with it, or run `shardkv node leave` there",
			"group 2 has 2 of 3 voters alive: host-c runs without that role: put it back there, or start another node with it, or run `shardkv node leave` there",
		}},
		{"a role given up by too many", func(s *api.Status) {
			dead(s.Groups[1].Servers, "host-a", "host-b", "host-c")
			s.Groups[0].Leader, s.Groups[0].Servers = "", nil
			s.Groups[1].Leader, s.Groups[1].Servers[1].Leader = "", false
			s.Members[0].Groups, s.Members[1].Groups, s.Members[2].Alive = []uint32{3}, nil, false
			s.Members[2].Groups = nil
		}, 0, []string{
			"group 1 has no leader: its 8 shards are not served; no node that is known has that role: start its nodes, or put it back into their roles; if every replica is lost for good, run `shardkv group abandon 1`",
			"group 2 has no leader: its 8 shards are not served; host-c does not answer: start it; host-a and host-b run without that role: put it back there; if every replica is lost for good, run `shardkv group abandon 2`",
			"group 2 has 0 of 3 voters alive: host-c does not answer: start it; host-a and host-b run without that role: put it back there; if the majority is lost for good, run the `recover` or `abandon` command above",
		}},
		{"a wiped disk", func(s *api.Status) {
			servers := s.Groups[0].Servers
			servers[2].Alive = false
			s.Groups[0].Servers = append(servers, api.Server{Node: "host-c", Alive: true})
		}, 0, []string{
			"group 1 has 2 of 3 voters alive: the replica on host-c is being opened or made anew; if this stays, see the log there",
		}},
		{"a stopped replica", func(s *api.Status) { s.Groups[1].Servers[2].FailedBecause = "a damaged\nblock" }, 0, []string{
			"the replica of group 2 on host-c has stopped: a damaged block",
		}},
		{"a replica that stands still", func(s *api.Status) {
			s.Ctrler.Servers[1].StandsStill = 61.9
			servers := s.Groups[1].Servers
			s.Groups[0].Servers[0].StandsStill = 8
			servers[0].StandsStill = 4.9 // catches its breath
			servers[2].StandsStill, servers[2].Applied = 5.6, 812
		}, 0, []string{
			"the ctrler: host-b stands still at index 91, 61 s behind its leader, though it answers: see its log, then restart it if its disk has room",
			"group 1: host-a stands still at index 4711, 8 s by now, though it leads: see its log, then restart it if its disk has room",
			"group 2: host-c stands still at index 812, 5 s behind its leader, though it answers: see its log, then restart it if its disk has room",
		}},
		{"a replica that its leader cannot reach", func(s *api.Status) {
			s.Groups[0].Servers[1].Unled = 4.9 // an election ago
			s.Groups[1].Servers[2].Unled, s.Groups[1].Servers[2].StandsStill = 7.9, 7.9
		}, 0, []string{
			"group 2: host-c has not heard from its leader for 7 s, though both answer this node: check the network between them",
		}},
		{"a replica that stands still and is named already", func(s *api.Status) {
			everywhere(s, "host-c")
			s.Groups[0].Leader, s.Groups[2].Leader = "host-a", "host-a"
			s.Groups[1].Servers[0].FailedBecause = "a damaged block"
			for i := range s.Groups[1].Servers {
				s.Groups[1].Servers[i].StandsStill = 9
			}
			s.Groups[1].Servers[1].StandsStill = 0
		}, 0, []string{
			"the replica of group 2 on host-a has stopped: a damaged block",
			"the ctrler, group 1, group 2 and group 3 have 2 of 3 voters alive: host-c does not answer: start it; if it is gone for good, run `shardkv node remove host-c`",
		}},
		{"stuck moves", func(s *api.Status) { s.Migrations = append(move("group 1 has no leader", 4, 9), move("", 12)...) }, 45 * time.Second, []string{
			"2 shards (4 and others) have made no progress from group 1 to group 2 for 45s: group 1 has no leader",
			"shard 12 has made no progress from group 1 to group 2 for 45s",
		}},
		{"a slow move", func(s *api.Status) {
			s.Migrations = move("", 4)
			progress := apitest.Started.Add(40 * time.Second)
			s.Migrations[0].Progress = &progress
		}, 45 * time.Second, nil},
		{"clocks", func(s *api.Status) {
			s.Groups[0].Servers[1].ClockOffset, s.Groups[0].Servers[2].ClockOffset = 3.25, -14.5
		}, 0, []string{
			"clocks are apart: that of host-c is 14.5 s behind the others: check its time service (NTP)",
			"clocks are apart: that of host-b is 3.2 s ahead of the others: check its time service (NTP)",
		}},
		{"what the node found", func(s *api.Status) {
			s.Problems = []string{"10.0.0.9:7381 does not\nanswer", "10.0.0.9:7381 does not answer"}
		}, 0, []string{
			"10.0.0.9:7381 does not answer",
		}},
	} {
		fake := apitest.New()
		fake.Edit = c.edit
		st := fake.Status(t.Context())
		st.Diagnose(apitest.Started.Add(c.after))
		if got, want := strings.Join(st.Problems, "\n"), strings.Join(c.want, "\n"); got != want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, want)
		}
	}
}

func TestGatewayWarnings(t *testing.T) {
	for want, gateway := range map[string]api.Member{
		"": {Node: "door", Alive: true},
		"the gateway door does not answer: start it; if it is gone for good, run `shardkv node remove door`":                                      {Node: "door"},
		"the gateway door runs, but does not answer this node: check the network to the peer port there, and that all nodes run the same release": {Node: "door", Deaf: true},
	} {
		s := apitest.New().Status(t.Context())
		s.Members = append(s.Members, gateway)
		if s.Diagnose(time.Now()); strings.Join(s.Warnings, "\n") != want || len(s.Problems) > 0 {
			t.Errorf("warnings %q and problems %q, want only %q", s.Warnings, s.Problems, want)
		}
	}
}
