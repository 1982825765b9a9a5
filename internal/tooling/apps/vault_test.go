//go:build apps

package apps

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// TestVault has Vault's Redis plugin create and revoke a login at one node, and uses it at the others.
func TestVault(t *testing.T) {
	c := startCluster(t)
	addrs, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	t.Setenv("VAULT_ADDR", "http://"+addrs[0])
	t.Setenv("VAULT_TOKEN", "root")
	t.Setenv("HOME", t.TempDir())
	start(t, "", nil, "vault", "server", "-dev", "-dev-root-token-id=root", "-dev-listen-address="+addrs[0])
	must(t, harness.Await(bound, func(context.Context) error {
		return command(t, "", []string{"vault", "secrets", "enable", "database"}).Run()
	}))
	vault := func(args ...string) string { return start(t, "", nil, append([]string{"vault"}, args...)...).wait(t) }
	ask := func(n *harness.Node, lines ...string) (results []harness.Result) {
		client := &harness.Client{Addr: n.Client}
		defer client.Close()
		var commands [][]string
		for _, line := range lines {
			commands = append(commands, strings.Fields(line))
		}
		return client.Pipeline(commands...)
	}

	must(t, ask(c.Nodes[0], "ACL SETUSER vault on >first ~* &* +@all")[0].Err)
	host, port, _ := net.SplitHostPort(c.Nodes[0].Client)
	vault("write", "database/config/kv", "plugin_name=redis-database-plugin", "host="+host, "port="+port, "username=vault", "password=first", "allowed_roles=app")
	vault("write", "-f", "database/rotate-root/kv")
	if ask(c.Nodes[1], "AUTH vault first")[0].Err == nil {
		t.Error("Vault's first password still works")
	}
	vault("write", "database/roles/app", "db_name=kv", `creation_statements=["~app:*", "+@read", "+@write"]`)
	var lease struct {
		ID   string `json:"lease_id"`
		Data struct{ Username, Password string }
	}
	must(t, json.Unmarshal([]byte(vault("read", "-format=json", "database/creds/app")), &lease))
	auth := "AUTH " + lease.Data.Username + " " + lease.Data.Password
	for _, n := range c.Nodes {
		if r := ask(n, auth, "SET app:1 v", "SET other v"); r[0].Err != nil || r[1].Err != nil || r[2].Err == nil {
			t.Errorf("the login at %s: %v", n.Name, r)
		}
	}
	vault("lease", "revoke", "-sync", lease.ID)
	for _, n := range c.Nodes {
		if ask(n, auth)[0].Err == nil {
			t.Errorf("the revoked login works at %s", n.Name)
		}
	}
}
