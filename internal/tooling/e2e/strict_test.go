//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// clusterWithKeys starts three hosts and a gateway, and returns the sorted names of their keys.
func clusterWithKeys(t *testing.T, redirect bool, env ...string) (c *harness.Cluster, keys []string) {
	settings := harness.Settings{Shards: 32, CtrlerReplicas: 3, GroupReplicas: 3, Redirect: redirect}
	c = newCluster(t, settings, append(harness.Three(1, 2, 3, 4), harness.Spec{Name: "g"})...)
	for _, n := range c.Nodes {
		n.Env = env
	}
	must(t, c.Start())
	awaitCheck(t, c.Nodes[0])
	must(t, c.AwaitServing(time.Minute))
	for i := range 1000 {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	keys = append(keys, "rq:a", "rq:b") // A family keeps them elsewhere than their slots.
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{c.Nodes[0].Client}})
	defer client.Close()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		pipeline := client.Pipeline()
		for _, key := range keys {
			pipeline.Set(ctx, key, "v", 0)
		}
		_, err := pipeline.Exec(ctx)
		return err
	}))
	return c, keys
}

// mastersOf returns the addresses of the masters in a node's slot map. None may also be a replica.
func mastersOf(t *testing.T, n *harness.Node) map[string]bool {
	masters := map[string]bool{}
	//lint:ignore SA1019 Cluster clients still read the map this way.
	ranges, err := dial(t, n).ClusterSlots(t.Context()).Result()
	must(t, err)
	for _, r := range ranges {
		masters[r.Nodes[0].Addr] = true
	}
	for _, r := range ranges {
		if slices.ContainsFunc(r.Nodes[1:], func(replica redis.ClusterNode) bool { return masters[replica.Addr] }) {
			t.Fatalf("a master is also a replica: %v", ranges)
		}
	}
	return masters
}

// keysOfMaster returns a master's KEYS, with which its other walks must agree.
func keysOfMaster(ctx context.Context, addr string) ([]string, error) {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	keys, err := client.Keys(ctx, "*").Result()
	if err != nil {
		return nil, err
	}
	scanned := slices.Collect(client.Scan(ctx, 0, "", 37).Iterator().Vals(ctx))
	slices.Sort(keys)
	slices.Sort(scanned)
	size := int(client.DBSize(ctx).Val())
	inScript, err := client.Eval(ctx, "redis.call('keys', '*') return #redis.call('keys', '*')", nil).Int()
	random := client.RandomKey(ctx).Val()
	if !slices.Equal(scanned, keys) || size != len(keys) || inScript != size || !slices.Contains(keys, random) {
		return nil, fmt.Errorf("%s: KEYS %d, SCAN %d, DBSIZE %d, script %d (%v), RANDOMKEY %q", addr, len(keys), len(scanned), size, inScript, err, random)
	}
	return keys, nil
}

// awaitEachKeyOnce repeats a walk over the masters, which a change of leaders may disturb.
func awaitEachKeyOnce(t *testing.T, c *harness.Cluster, want []string) {
	t.Helper()
	must(t, harness.Await(2*time.Minute, func(ctx context.Context) error {
		masters := mastersOf(t, c.Node("g"))
		if c.Redirect != (len(masters) > 1) {
			return fmt.Errorf("the masters are %v", masters)
		}
		var all []string
		for addr := range masters {
			keys, err := keysOfMaster(ctx, addr)
			if err != nil {
				return err
			}
			all = append(all, keys...)
		}
		slices.Sort(all)
		if !slices.Equal(all, want) {
			return fmt.Errorf("the masters have %d keys, want %d", len(all), len(want))
		}
		return nil
	}))
}

func TestStrictClusterHasOneMaster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, keys := clusterWithKeys(t, false)
	awaitEachKeyOnce(t, c, keys)
	master := awaitMaster(t, c, nil, c.Nodes...)
	for _, n := range c.Nodes {
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{n.Client}})
		defer client.Close()
		if size, err := client.DBSize(t.Context()).Result(); int(size) != len(keys) {
			t.Errorf("a cluster client of %s counts %d keys, %v", n.Name, size, err)
		}
		if all, err := keysOfMaster(t.Context(), n.Client); !slices.Equal(all, keys) {
			t.Errorf("a plain client of %s sees %d keys, %v", n.Name, len(all), err)
		}
		table := fmt.Sprint(do(t, n, "CLUSTER", "NODES"))
		if strings.Count(table, "master") != 1 || strings.Count(table, "slave") != 3 || !strings.Contains(table, " 0-16383\n") {
			t.Errorf("%s lists:\n%s", n.Name, table)
		}
	}
	must(t, master.Kill())
	awaitEachKeyOnce(t, c, keys)
}

func TestStrictClusterWithRedirects(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, keys := clusterWithKeys(t, true, "SHARDKV_CLIENT_STRICT_CLUSTER=true")
	g := c.Node("g")
	awaitEachKeyOnce(t, c, keys)
	openSession(t, g).want("DBSIZE", ":0").want("KEYS *", "*0").want("RANDOMKEY", "$-1")
	page := do(t, g, "SCAN", "0", "COUNT", "5000", "SCOPE", "CLUSTER").([]any)
	if found := len(page[1].([]any)); found != len(keys) {
		t.Errorf("SCOPE CLUSTER finds %d keys", found)
	}
	must(t, c.Node("a").Kill())
	awaitEachKeyOnce(t, c, keys)

	do(t, g, "EVAL", "redis.call('keys', '*') redis.call('keys', '*') return redis.call('flushdb')", "0")
	openSession(t, g).want("EXISTS "+strings.Join(keys, " "), ":0")

	must(t, c.Node("b").Kill())
	must(t, c.Node("c").Kill())
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if table := fmt.Sprint(do(t, g, "CLUSTER", "NODES")); strings.Count(table, ",fail") != 3 {
			return fmt.Errorf("g lists:\n%s", table)
		}
		return nil
	}))
	openSession(t, g).want("DBSIZE", "-TRYAGAIN")
}

func TestStatusNamesStrictCluster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 32, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Three(1)...)
	for _, n := range c.Nodes {
		n.Env = []string{harness.LeadersInSlotMap}
	}
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	warns := func(ctx context.Context) error {
		status, err := c.Nodes[0].Status(ctx)
		if err == nil && !strings.Contains(fmt.Sprint(status.Warnings), "client.strict_cluster") {
			return fmt.Errorf("the warnings are %q", status.Warnings)
		}
		return err
	}
	repliesTo(t, c.Nodes[0], "CLIENT SETINFO LIB-NAME cluster", "CLUSTER SLOTS")
	repliesTo(t, c.Nodes[0], "DBSIZE")
	if warns(t.Context()) == nil {
		t.Error("status warns of a plain client")
	}
	repliesTo(t, c.Nodes[1], "CLIENT SETINFO LIB-NAME cluster", "DBSIZE")
	must(t, harness.Await(time.Minute, warns))
}

// Clients that read from replicas ask one of them in the place of each master.
func TestStrictReplicasWalkTheirMastersKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 32, CtrlerReplicas: 3, GroupReplicas: 3, Redirect: true}, harness.Three(1, 2)...)
	for _, n := range c.Nodes {
		n.Env = []string{"SHARDKV_CLIENT_STRICT_CLUSTER=true"}
	}
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{c.Nodes[0].Client}})
	defer client.Close()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		pipeline := client.Pipeline()
		for i := range 1000 {
			pipeline.Set(ctx, fmt.Sprint("k", i), "v", 0)
		}
		_, err := pipeline.Exec(ctx)
		return err
	}))
	must(t, harness.Await(time.Minute, func(ctx context.Context) error { // A change of leaders may disturb it.
		//lint:ignore SA1019 Cluster clients still read the map this way.
		ranges, err := client.ClusterSlots(ctx).Result()
		if err != nil {
			return err
		}
		listed := slices.IndexFunc(ranges, func(r redis.ClusterSlot) bool { return len(r.Nodes) > 1 })
		if listed < 0 {
			return fmt.Errorf("no replica is listed: %v", ranges)
		}
		servers := ranges[listed].Nodes
		want, err := keysOfMaster(ctx, servers[0].Addr)
		got, replicaErr := keysOfMaster(ctx, servers[1].Addr)
		if err != nil || replicaErr != nil || !slices.Equal(got, want) {
			return fmt.Errorf("the master has %d keys (%v), and its replica %d (%v)", len(want), err, len(got), replicaErr)
		}
		return nil
	}))
}
