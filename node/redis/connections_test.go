package redis

import (
	"regexp"
	"strings"
	"testing"

	"shardkv/internal/tooling/calltest"
	"shardkv/node/access/acl"
)

func linkedServers(t *testing.T, net *calltest.Network, users *acl.Table) (a, b *Server) {
	node := func(self, other string) *Server {
		return serve(t, newFake(), func(c *Config) {
			c.Network, c.Peers, c.Users = net.Port(self), func() []string { return []string{other} }, users
		})
	}
	return node("a", "b"), node("b", "a")
}

func TestMonitor(t *testing.T) {
	users := acl.NewTable([]acl.Account{testAccount("root", acl.Admin), testAccount("ops", acl.Admin, "ops:*")})
	a, b := linkedServers(t, new(calltest.Network), users)
	monitor, app := dial(t, a), dial(t, b)
	shows := func(want string) {
		t.Helper()
		if got := monitor.next(); !regexp.MustCompile(`^\d+\.\d{6} \[0 ` + app.LocalAddr().String() + `] ` + want + `$`).MatchString(got) {
			t.Fatalf("%.200q, want %s", got, want)
		}
	}
	monitor.matches("AUTH ops pw-ops", "OK")
	monitor.matches("MONITOR", "-NOPERM")
	monitor.matches("AUTH root pw-root", "OK")
	monitor.matches("MONITOR", "OK")

	app.ask("AUTH", "root", "pw-root")
	app.ask("CONFIG", "SET", "requirepass", "secret")
	app.ask("set", "a\r\n\"\xff", strings.Repeat("x", 1030))
	shows(`"AUTH" "\(redacted\)" "\(redacted\)"`)
	shows(`"set" "a\\r\\n\\"\\xff" "x{1000}x{24}\.\.\. \(6 more bytes\)"`)

	monitor.send("RESET\r\nAUTH root pw-root\r\nMONITOR\r\n")
	monitor.replies("RESET", "OK", "OK")
	app.ask("PING")
	shows(`"PING"`)
	users.Replace([]acl.Account{testAccount("root", acl.Write)})
	monitor.closed()
}

func TestClientCommandsCoverAllNodes(t *testing.T) {
	var net calltest.Network
	a, b := linkedServers(t, &net, nil)
	admin, worker, listener := dial(t, a), dial(t, b), dial(t, b)
	worker.matches("CLIENT SETNAME worker", "OK")
	listener.matches("SUBSCRIBE news", "")
	id := strings.TrimPrefix(worker.ask("CLIENT", "ID"), ":")
	if admin.ask("CLIENT", "ID") == ":"+id {
		t.Errorf("the first clients of both nodes have the id %s", id)
	}
	admin.matches("CLIENT LIST", `(id=[^\n]*\n){3}$`)
	admin.matches("CLIENT LIST ID "+id, "id="+id+` [^\n]* name=worker [^\n]*\n$`)

	worker.send("WAIT 1 0\r\n")
	eventually(t, "the worker is unblocked", func() bool { return admin.ask("CLIENT", "UNBLOCK", id, "ERROR") == ":1" })
	if got := worker.next(); !strings.HasPrefix(got, "-UNBLOCKED") {
		t.Errorf("the worker got %q", got)
	}

	admin.matches("CLIENT KILL TYPE pubsub ID "+id, ":0")
	admin.matches("CLIENT KILL TYPE pubsub", ":1")
	listener.closed()
	admin.matches("CLIENT KILL 127.0.0.1:1", "-ERR No such client")
	admin.matches("CLIENT KILL ID 0", "-ERR client-id")
	admin.matches("CLIENT KILL USER default SKIPME", "-ERR syntax")

	net.Isolate("b", calltest.Refuse)
	admin.matches("CLIENT LIST", `id=[^\n]*\n$`)
	admin.matches("CLIENT LIST TYPE pubsub", "-TRYAGAIN")
	admin.matches("CLIENT UNBLOCK "+id, "-TRYAGAIN")
	admin.matches("CLIENT KILL USER default", "-TRYAGAIN")
	net.Inject(nil)
	admin.matches("CLIENT KILL "+worker.LocalAddr().String(), "OK")
	worker.closed()
	admin.matches("CLIENT KILL USER default SKIPME no", ":1")
	admin.closed()
}
