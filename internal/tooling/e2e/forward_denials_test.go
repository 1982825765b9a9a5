//go:build e2e

package e2e

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

func TestACLLogNamesTheClientOfAForwardedScript(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 16, 1, 1, harness.Three(1)[0], harness.Spec{Name: "gateway"})
	home, gateway := c.Nodes[0], c.Nodes[1]
	admin := dial(t, gateway)
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		return admin.ACLSetUser(ctx, "app", "on", ">secret", "~app:*", "+@all").Err()
	}))
	client := redis.NewClient(&redis.Options{Addr: gateway.Client, Username: "app", Password: "secret", ClientName: "shop"})
	defer client.Close()
	awaitForwarded(t, home, func() { client.Eval(t.Context(), countingScript, []string{"app:n"}) })
	must(t, admin.ACLLogReset(t.Context()).Err())
	if client.Eval(t.Context(), "return redis.call('incr', 'other')", []string{"app:n"}).Err() == nil {
		t.Fatal("the script was not denied")
	}
	log, err := admin.ACLLog(t.Context(), 10).Result()
	if err != nil || len(log) != 1 || log[0].Count != 1 {
		t.Fatalf("ACL LOG: %v, %v", log, err)
	}
	if info := log[0].ClientInfo; info.User != "app" || info.Name != "shop" || info.LAddr != gateway.Client {
		t.Errorf("the client is %+v", info)
	}
}
