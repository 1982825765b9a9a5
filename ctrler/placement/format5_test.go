package placement

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"reflect"
	"testing"

	"shardkv/internal/settings"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
)

func clusterOfVersion5(t *testing.T) Cluster {
	families, err := shard.ParseFamilies([][]string{{"rq:*", "jobs"}, {"bull:{}:*"}})
	if err != nil {
		t.Fatal(err)
	}
	return Cluster{ID: "id", Name: "name", Shards: 8, Placement: "ring", CtrlerReplicas: 5, GroupReplicas: 3, Families: families}
}

func TestVersion5ClusterIsUnchanged(t *testing.T) {
	formattest.Codec(t, clusterOfVersion5(t), Cluster.Append, ReadCluster,
		"\x02\x02\x02\x04rq:*\x04jobs\x01\tbull:{}:*\x02id\x04name\b\x04ring\x05\x03")
}

// summedLog returns a function that applies a command. It adds to the sum the entry, its refusal
// and the rows after it, which are also the ctrler's snapshot.
func summedLog(t *testing.T, r *replica, sum hash.Hash) func(c Command, accepted bool) {
	return func(c Command, accepted bool) {
		t.Helper()
		refusal := r.step(t, c).Refused
		if (refusal == nil) != accepted {
			t.Fatalf("%s: refusal %v", c.Kind(), refusal)
		}
		fmt.Fprintf(sum, "%q %v %q", c.Append(nil), refusal, r.rows)
		loaded, err := Load(r.rows)
		if err != nil || !reflect.DeepEqual(normal(loaded), normal(r.state)) {
			t.Fatalf("after %s the rows load as another state: %v", c.Kind(), err)
		}
	}
}

func TestVersion5LogIsUnchanged(t *testing.T) {
	r := &replica{rows{}, New()}
	sum := sha256.New()
	apply := summedLog(t, r, sum)
	create := settings.UserEdit{ID: 11, Swaps: []settings.Swap{{Key: "ua", New: "first"}, {Key: "fb", New: "second"}}}
	apply(CreateCluster{Cluster: clusterOfVersion5(t)}, true)
	apply(Upgrade{version.V4}, true)
	apply(create, false)
	apply(Upgrade{version.V5}, true)
	apply(create, true)
	apply(create, true)
	apply(settings.UserEdit{ID: 13, Swaps: []settings.Swap{{Key: "ua", Old: "stale", New: "third"}}}, false)
	apply(settings.UserEdit{ID: 15, Swaps: []settings.Swap{{Key: "ua", Old: "first"}}}, true)
	apply(create, true)

	r.create(t, 1, 2)
	apply(Join{Assents: r.assents(1, 2)}, true)
	for range FullEvery {
		apply(Move{Shard: 3, GID: 3 - r.state.newest.Owners[3]}, true)
	}

	full := settings.Users{Num: 17, ID: 19, Records: map[string]string{}}
	for i := range 9999 {
		full.Records[fmt.Sprint("u", i)] = "rules"
	}
	apply(settings.AdoptUsers{Users: full}, true)
	apply(create, false)
	apply(settings.UserEdit{ID: 21, Swaps: create.Swaps[:1]}, true)
	formattest.Bytes(t, fmt.Appendf(nil, "%x", sum.Sum(nil)), "6632ffac94a793e5ad9112a20da1dd07f9aaf1a18b6d85358c31db9b821ab572")
}
