//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// oneSeedCluster has the files that `init` writes for one host.
func oneSeedCluster(t *testing.T, hosts int) *harness.Cluster {
	t.Helper()
	c := newCluster(t, harness.Settings{Shards: 24, CtrlerReplicas: 3, GroupReplicas: 3, RebalanceAfter: "2s"}, harness.Automatic(hosts)...)
	for _, n := range c.Nodes {
		n.Env = []string{"SHARDKV_GOSSIP_JOIN=" + c.Nodes[0].Gossip, "SHARDKV_CLUSTER_CTRLER_REPLICAS=auto", "SHARDKV_CLUSTER_GROUP_REPLICAS=auto"}
	}
	return c
}

func awaitOneKey(t *testing.T, n *harness.Node) {
	t.Helper()
	must(t, harness.Await(time.Minute, n.Serving))
	wantPrinted(t, n, "[v]", "GET k")
}

func TestAutoVotersGrowToThree(t *testing.T) {
	t.Parallel()
	c := oneSeedCluster(t, 4)
	a, b, third, fourth := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	must(t, c.Start(a))
	must(t, harness.Await(time.Minute, a.Serving))
	do(t, a, "SET", "k", "v")
	must(t, c.Start(b))
	awaitOneKey(t, b)
	awaitWarning(t, b, "goes to three voters once three hosts have room", true)
	must(t, c.Start(third))
	awaitRest(t, c)
	must(t, c.Start(fourth))
	awaitRest(t, c)

	must(t, fourth.Kill())
	awaitOneKey(t, b)
	must(t, third.Kill())
	if s, err := a.Status(t.Context()); err != nil || s.Cluster.CtrlerReplicas != 3 || s.Cluster.GroupReplicas != 3 {
		t.Errorf("with two hosts left: %+v, %v", s.Cluster, err)
	}
}

func TestAutoVotersWithoutAgreementAreAProblem(t *testing.T) {
	t.Parallel()
	c := oneSeedCluster(t, 3)
	c.Nodes[2].Env[2] = "SHARDKV_CLUSTER_GROUP_REPLICAS=1"
	must(t, c.Start())
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		s, err := c.Nodes[0].Status(ctx)
		if err == nil && !strings.Contains(fmt.Sprint(s.Problems), `to "auto" on c too`) {
			return fmt.Errorf("problems: %q", s.Problems)
		}
		return err
	}))
}

func TestWipedSeedWithAutoVotersFormsNoCluster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := oneSeedCluster(t, 3)
	seed := c.Nodes[0]
	must(t, c.Start())
	awaitRest(t, c)
	do(t, seed, "SET", "k", "v")
	for _, othersRestart := range []bool{false, true} { // After a restart they know the seed only by its address.
		must(t, seed.Kill())
		must(t, seed.Wipe())
		if othersRestart {
			for _, n := range c.Nodes[1:] {
				must(t, n.Kill())
				must(t, n.Start())
			}
			awaitOneKey(t, c.Nodes[1])
		}
		must(t, seed.Start())
		awaitOneKey(t, seed)
		awaitRest(t, c)
	}
}
