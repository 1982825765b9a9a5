package redis

import (
	"testing"

	"shardkv/node/access/acl"
	"shardkv/node/messaging/pubsub"
)

func TestForgedEventsAreRefusedOnEveryRoute(t *testing.T) {
	broker := pubsub.NewLocal()
	login := func(user string) *client {
		k := dialDirect(t, func(c *Config) {
			c.Broker = broker
			c.Users = acl.NewTable([]acl.Account{testAccount("root", acl.Admin), testAccount("app", acl.Write, "app:*")})
		})
		k.matches("AUTH "+user+" pw-"+user, "OK")
		return k
	}
	listener := login("root")
	listener.matches("PSUBSCRIBE *", `\[psubscribe`)
	for user, message := range map[string]string{"root": "+switch-master x", "app": "__keyevent@0__:del other"} {
		k := login(user)
		for _, line := range []string{"PUBLISH " + message, "SPUBLISH " + message} {
			k.matches(line, "-NOPERM")
			k.matches("EVAL redis.call(unpack(ARGV)) 0 "+line, "-NOPERM")
			k.matches("MULTI", "OK")
			k.matches(line, "-NOPERM")
			k.matches("EXEC", "-EXECABORT")
			k.send("SET app:1 1\r\n" + line + "\r\nSET app:1 2\r\n")
			for _, want := range []string{"OK", "-NOPERM", "OK"} {
				expectPart(t, k.next(), want)
			}
		}
		k.matches("PUBLISH +news hello", ":1")
		expectPart(t, listener.next(), "+news hello")
	}
}
