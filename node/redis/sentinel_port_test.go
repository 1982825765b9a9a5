package redis

import (
	"bufio"
	"net"
	"testing"
	"time"

	"shardkv/node/access/acl"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/sentinel"
)

// manualsUser has the rules of the example in docs/users.md, without +role.
const manualsUser = "~app:* &app:* +@all -@dangerous"

// dialBothPorts logs in at each port of a new server, as a stored user with some rules.
func dialBothPorts(t *testing.T, rules string) (s *Server, data, watcher *client) {
	account, err := acl.ParseAccount("app", "on >secret "+rules)
	if err != nil {
		t.Fatal(err)
	}
	s = serve(t, newFake(), func(c *Config) {
		c.Users = acl.NewTable([]acl.Account{account})
		c.Sentinel = new(fakeSentinel)
		c.SentinelNames = []string{"one"}
		c.SentinelListen = "127.0.0.1:0"
		c.SentinelPorts = func() []sentinel.Node { return []sentinel.Node{{ID: "b", Addr: "host-b:26379"}} }
	})
	n, err := net.Dial("tcp", s.ports.sentinel.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	n.SetDeadline(time.Now().Add(6 * patience))
	watcher = &client{n, t, bufio.NewReader(n)}
	watcher.matches("INFO", "-NOAUTH")
	watcher.matches("AUTH app secret", "OK")
	data = dial(t, s)
	data.matches("AUTH app secret", "OK")
	return s, data, watcher
}

func TestSentinelPortCommands(t *testing.T) {
	s, data, watcher := dialBothPorts(t, manualsUser)
	for _, line := range []string{"GET app:a", "PUBLISH app:a b", "PUBSUB NUMPAT", "MULTI", "EVAL x 0", "SELECT 0", "CLUSTER NODES", "CONFIG GET databases"} {
		watcher.matches(line, "-ERR unknown command .* client port")
	}
	watcher.matches("COMMAND COUNT", ":16$")
	watcher.matches("CLIENT LIST", "-NOPERM")
	watcher.matches("SENTINEL SENTINELS one", ".* port 26379 ")
	data.matches("SENTINEL SENTINELS one", ".* port 7389 ")

	s.SetStandalone(true)
	data.matches("SENTINEL MASTERS", "-ERR unknown command 'SENTINEL'.* Sentinel port")
	data.matches("COMMAND INFO sentinel sentinel|masters", `\[_ _\]`)
	watcher.matches("SENTINEL MASTERS", `\[\[name one`)
	watcher.matches("RESET", "RESET")
	watcher.matches("ROLE", "-NOAUTH")
}

func TestEveryUserRecognizesTheSentinelPort(t *testing.T) {
	s, data, watcher := dialBothPorts(t, "-@all -info")
	watcher.matches("ROLE", `\[sentinel \[one\]\]`)
	watcher.matches("HELLO", ".* mode sentinel modules")
	watcher.matches("INFO", ".*redis_mode:sentinel.*tcp_port:"+portOf(s.ports.sentinel)+".*master0:name=one,status=ok,.*sentinels=2")
	watcher.matches("SENTINEL MASTERS", "-NOPERM")
	data.matches("ROLE", "-NOPERM")
}

func TestSentinelPortHasOnlyItsEvents(t *testing.T) {
	s, data, watcher := dialBothPorts(t, manualsUser)
	watcher.matches("PSUBSCRIBE *", `\[psubscribe`)
	data.matches("PSUBSCRIBE *", "-NOPERM")
	data.matches("PUBLISH app:news text", ":0")
	data.matches("PUBSUB NUMPAT", ":0")
	s.CloseRevoked()
	s.config.SentinelEvents.PublishHere(pubsub.Message{Kind: pubsub.Channel, Channel: []byte("+sdown"), Payload: []byte("master")})
	watcher.matches("PING", `\[pmessage \* \+sdown master\]`)
}

// These are the commands of StackExchange.Redis 2.8. It goes on after errors, but needs the databases and the mode.
func TestStackExchangeHandshake(t *testing.T) {
	_, data, _ := dialBothPorts(t, manualsUser)
	for _, step := range [][2]string{
		{"CLIENT SETNAME host", "OK"},
		{"CLIENT SETINFO lib-name SE.Redis", "OK"},
		{"CLIENT ID", ":"},
		{"CONFIG GET timeout", `\[timeout 0\]`},
		{"CONFIG GET replica-read-only", "-NOPERM"},
		{"CONFIG GET databases", `\[databases 255\]`},
		{"SENTINEL MASTERS", `\[\[name one`},
		{"INFO replication", "-NOPERM"},
		{"INFO server", ".*redis_mode:standalone"},
		{"CLUSTER NODES", "([^-]|$)"},
		{"ECHO id", "id"},
		{"SELECT 1", "OK"},
	} {
		data.matches(step[0], step[1])
	}
}

func TestPublicFactsOfStoredUsers(t *testing.T) {
	const server, public, all, denied = "# Server", `\[maxmemory 0 maxmemory-policy noeviction\]`, `\[maxclients`, "-NOPERM"
	for _, c := range []struct{ rules, infoServer, info, config string }{
		{"+@all -@dangerous", server, denied, public},
		{"+@all -@admin", server, server, public},
		{"+@all -@admin -@dangerous +config|get", server, denied, all},
		{"+@all -@dangerous -info -config|get", denied, denied, denied},
		{"+@all -info -config -@dangerous", denied, denied, denied},
		{"+@all -@slow -@dangerous", denied, denied, denied},
		{"-@all +@read -@dangerous", denied, denied, denied},
	} {
		t.Run(c.rules, func(t *testing.T) {
			_, data, _ := dialBothPorts(t, c.rules)
			data.matches("INFO Server", c.infoServer)
			data.matches("INFO", c.info)
			data.matches("INFO server keyspace", c.info)
			data.matches("CONFIG GET max*", c.config)
		})
	}
}
