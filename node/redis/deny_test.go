package redis

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/redis/command"
)

// limitedServer has the admins root and app, and lets a test limit app.
type limitedServer struct {
	*Server
	t     *testing.T
	users *acl.Table
}

func serveLimited(t *testing.T) limitedServer {
	s := limitedServer{t: t, users: acl.NewTable(nil)}
	s.Server = serve(t, nil, func(c *Config) {
		c.Backend = directBackend{newFake()}
		c.Users = s.users
	})
	s.reload("", nil)
	return s
}

func (s limitedServer) reload(denied string, channels []string) {
	app := testAccount("app", acl.Admin)
	app.Commands = acl.Denying(denied)
	app.Channels = channels
	s.users.Replace([]acl.Account{testAccount("root", acl.Admin), app})
	s.CloseRevoked()
}

func (s limitedServer) login(user string) *client {
	k := dial(s.t, s.Server)
	k.matches("HELLO 3 AUTH "+user+" pw-"+user, "{server")
	return k
}

const askRights = "EVAL return(tostring(redis.acl_check_cmd(unpack(ARGV)))) 0 "

func TestEveryCommandCanBeDenied(t *testing.T) {
	s := serveLimited(t)
	k := s.login("app")
	for _, container := range command.Table {
		parts := container.Parts()
		if len(parts) == 0 {
			parts = append(parts, container)
		}
		for _, cmd := range parts {
			if !command.Known(cmd.FullName) {
				t.Errorf("a configuration cannot name %s", cmd.FullName)
			}
			if cmd.Flags.Has(kv.FlagNoAuth) || cmd.Name == "exec" || cmd.Name == "once" { // The prefix needs no right of its own.
				continue
			}
			words := strings.Split(strings.ToUpper(cmd.FullName), "|")
			words = append(words, slices.Repeat([]string{"1"}, max(cmd.Arity, -cmd.Arity)-len(words))...)
			for _, denied := range []string{cmd.FullName, container.Name} {
				s.reload(denied, nil)
				k.matches(strings.Join(words, " "), "-NOPERM User app has no permissions to run the '"+regexp.QuoteMeta(cmd.FullName)+"' command$")
			}
		}
	}
}

func TestDenyAndChannelsHoldOnEveryRoute(t *testing.T) {
	s := serveLimited(t)
	k := s.login("app")
	for line, denied := range map[string]string{
		"FlushAll": "flushall", "DEL k": "del", "XGROUP Destroy s g": "xgroup|destroy", "SLOWLOG RESET": "slowlog",
		"PUBLISH app:1 m": "publish", "PUBLISH other m": "", "SPUBLISH other m": "",
	} {
		s.reload("", nil)
		k.matches(askRights+line, "true")
		k.matches("MULTI", "OK")
		k.matches("SET aborted 1", "QUEUED")
		k.matches(line, "QUEUED")
		s.reload(denied, []string{"app:*"})
		k.matches("EXEC", "-EXECABORT .*NOPERM")
		k.matches("EXISTS aborted", ":0")

		k.matches(askRights+line, "false")
		k.matches("EVAL redis.call(unpack(ARGV)) 0 "+line, "-NOPERM")
		k.send("MSET a 1 b 1\r\n" + line + "\r\nMULTI\r\n" + line + "\r\nEXEC\r\nMSET a 2 b 2\r\n")
		for _, want := range []string{"OK", "-NOPERM", "OK", "-NOPERM", "-EXECABORT", "OK"} {
			expectPart(t, k.next(), want)
		}
	}
}

func TestDenyLeavesOtherCommands(t *testing.T) {
	s := serveLimited(t)
	k := s.login("app")
	s.reload("config|set", nil)
	k.matches("CONFIG GET databases", "{databases")
	s.reload("auth", nil)
	k.matches("AUTH app pw-app", "OK")
	s.reload("exec", nil)
	k.matches("MULTI", "OK")
	k.matches("EXEC", "-EXECABORT .*NOPERM")
	k.matches("PING", "PONG")
}

func TestChannelsLimitSubscriptions(t *testing.T) {
	s := serveLimited(t)
	k := s.login("app")
	s.reload("", []string{"app:*"})
	for _, line := range []string{
		"SUBSCRIBE app:1 other", "SSUBSCRIBE other", "PSUBSCRIBE *", "PSUBSCRIBE app:1*", "SUBSCRIBE __keyspace@0__:app:1", "SUBSCRIBE __redis__:invalidate",
	} {
		k.matches(askRights+line, "false")
		k.matches(line, "-NOPERM No permissions to access a channel$")
	}
	k.matches("PUBLISH app:1 m", ":0")
	for _, line := range []string{"SUBSCRIBE app:1", "SSUBSCRIBE app:1", "PSUBSCRIBE app:*", "SUBSCRIBE +switch-master", "UNSUBSCRIBE other"} {
		k.matches(askRights+line, "true")
		expectPart(t, k.ask(strings.Fields(line)...), strings.ToLower(line))
	}
	s.reload("", []string{})
	s.login("app").matches("SUBSCRIBE app:1", "-NOPERM")
}

func TestLostSubscriptionsEndTheirConnections(t *testing.T) {
	s := serveLimited(t)
	subscribed := func(user, verb, name string) *client {
		k := s.login(user)
		expectPart(t, k.ask(verb, name), verb)
		return k
	}
	for _, verb := range []string{"subscribe", "ssubscribe", "psubscribe"} {
		s.reload("", nil)
		kept, lost := subscribed("app", verb, "app:*"), subscribed("app", verb, "other")
		s.reload("", []string{"app:*"})
		lost.closed()
		kept.matches("PING", "PONG")
	}
	k := subscribed("root", "subscribe", "news")
	k.matches("AUTH app pw-app", "OK")
	s.login("root").matches("PUBLISH news m", ":1")
	k.closed()
}
