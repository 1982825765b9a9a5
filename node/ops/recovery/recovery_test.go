package recovery

import (
	"strings"
	"testing"

	"shardkv/ctrler/placement"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

// Each letter is a node. The ctrler is on a, b and c, and has lost b and c.
func TestWhichGroupsAreHeard(t *testing.T) {
	for _, c := range []struct {
		voters, answer string
		heard          bool
	}{{"xyz", "xy", true}, {"xyz", "x", false}, {"xyz", "", false}, {"abc", "a", true}, {"abx", "a", false}, {"xyz", "xn", false}} {
		v := survey{}
		add := func(gid shard.GID, voters, nodes string) {
			servers := []consensus.Server{{ID: "n.1"}}
			for _, node := range strings.Split(voters, "") {
				servers = append(servers, consensus.Server{ID: node + ".1", Voter: true})
			}
			for _, node := range strings.Split(nodes, "") {
				v[node] = answer{Replicas: append(v[node].Replicas, replica{GID: gid, Epoch: 1, Server: node + ".1", Servers: servers})}
			}
		}
		add(0, "abc", "a")
		add(1, c.voters, c.answer)
		e, err := v.evidence()
		if _, heard := e.Heard[1]; err != nil || heard != c.heard {
			t.Errorf("%+v: heard %v, %v", c, heard, err)
		}
	}
}

func TestLostGroupMustExist(t *testing.T) {
	rescue := placement.Rescue{Commands: []placement.Command{placement.AdoptRegistry{Groups: map[shard.GID]placement.Group{2: {}}}}}
	for gid, known := range map[shard.GID]bool{2: true, 99: false} {
		if err := checkLost(rescue, []shard.GID{2, gid}); (err == nil) != known {
			t.Errorf("group %d: %v", gid, err)
		}
	}
}
