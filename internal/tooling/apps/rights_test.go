//go:build apps

package apps

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// needMoreRights names the command of a scenario that app may not run. docs/connect.md says what to do for Django and RQ.
var needMoreRights = map[string]string{
	"Django":          "FLUSHDB",
	"RQ":              "CLIENT LIST",
	"django-redis":    "FLUSHDB",
	"sessions":        "CONFIG SET",
	"rueidis":         "FLUSHDB",
	"redis-benchmark": "CONFIG GET save",
}

// TestRightsOfApp runs the other programs as the user that `shardkv init` makes. No command may be refused.
func TestRightsOfApp(t *testing.T) {
	template, err := os.ReadFile("../../cli/init.toml.tmpl")
	must(t, err)
	_, rights, found := strings.Cut(string(template), `passwords = ["${app_hash}"]`)
	if !found {
		t.Fatal("the template of init has no user app")
	}
	c := newCluster(t)
	c.Password = "of-the-admin"
	for _, n := range c.Nodes {
		n.Extra += "[[users]]\nname = \"app\"\npasswords = [\"of-app\"]" + rights
		n.Env = append(n.Env, "SHARDKV_CLIENT_STANDALONE=true")
	}
	must(t, c.Start())
	awaitHealthy(t, c)
	first := logInAsApp(t, c.Nodes[0].Client)
	second := logInAsApp(t, c.Nodes[1].Client)
	asAdmin := &harness.Client{Addr: c.Nodes[0].Client}
	defer asAdmin.Close()
	_, _, err = asAdmin.Retry(bound, "AUTH", c.Password)
	must(t, err)
	_, _, err = asAdmin.Retry(bound, "CONFIG", "SET", "notify-keyspace-events", "Egx") // the manual's step for Spring
	must(t, err)

	all := frameworkScenarios()
	for _, s := range scenarios {
		all[s.name] = s.run
	}
	for name, s := range all {
		if needMoreRights[name] != "" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			_, _, err := asAdmin.Retry(bound, "FLUSHALL")
			must(t, err)
			for f := range s.errorReplies(t, first, second) {
				if f.code == "NOPERM" {
					t.Errorf("%s was refused", f.command)
				}
			}
		})
	}
}

// logInAsApp returns an address whose connections reach the server logged in, so that the programs need no settings.
func logInAsApp(t *testing.T, addr string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	serve := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		// After an error, the program finds its connection closed.
		_, _ = io.WriteString(server, "AUTH app of-app\r\n")
		_, _ = io.CopyN(io.Discard, server, int64(len("+OK\r\n")))
		go func() {
			defer server.Close()
			_, _ = io.Copy(server, client)
		}()
		_, _ = io.Copy(client, server)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go serve(client)
		}
	}()
	return listener.Addr().String()
}
