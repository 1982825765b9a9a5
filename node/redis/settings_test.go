package redis

import (
	"strings"
	"testing"
	"time"

	"shardkv/node/access/acl"
)

func TestStandaloneRefusesCluster(t *testing.T) {
	s := serve(t, newFake(), func(c *Config) { c.Standalone = true })
	k := dial(t, s)
	for _, line := range []string{"CLUSTER NODES", "cluster slots", "CLUSTER KEYSLOT a", "CLUSTER HELP", "CLUSTER MYSHARDID"} {
		k.matches(line, "-ERR This instance has cluster support disabled$")
	}
	k.matches("HELLO", ".* mode standalone ")
	k.matches("INFO", ".*redis_mode:standalone.*cluster_enabled:0")
	s.SetStandalone(false)
	k.matches("CLUSTER KEYSLOT a", ":15495")
}

func TestIdleTimeoutSparesThoseWhoWaitForTheNode(t *testing.T) {
	f := newFake()
	entered, leave := holdFirst(f)
	defer close(leave)
	s := serve(t, f, func(c *Config) { withWaiters(c); c.OutputLimit = 64 << 10 })
	running, subscriber, monitor, blocked := dial(t, s), dial(t, s), dial(t, s), dial(t, s)
	running.send(frame("GET", "a"))
	<-entered
	subscriber.ask("SUBSCRIBE", "c")
	monitor.ask("MONITOR")
	blocked.send(frame("WAIT", "1", "0"))
	eventually(t, "a client is blocked", func() bool { return s.clients.Blocked.Load() == 1 })

	silent, inMulti, deaf := dial(t, s), dial(t, s), dial(t, s)
	inMulti.ask("MULTI")
	deaf.send(frame("ECHO", strings.Repeat("v", 4_000_000)))
	s.SetIdleTimeout(time.Millisecond)
	silent.closed()
	inMulti.closed()
	eventually(t, "four clients are left", func() bool { return s.Conns() == 4 })
	for _, c := range s.clients.All() {
		if c.ID > 4 || c.IO.Interrupted() {
			t.Errorf("client %d is left; interrupted: %v", c.ID, c.IO.Interrupted())
		}
	}
}

func TestEveryUserReadsThePublicSettings(t *testing.T) {
	users := acl.NewTable([]acl.Account{testAccount("viewer", acl.Read, "app:*")})
	k := dial(t, serve(t, newFake(), func(c *Config) { c.Users = users }))
	k.matches("CONFIG GET timeout", "-NOAUTH")
	k.matches("AUTH viewer pw-viewer", "OK")
	k.matches("CONFIG GET *", `\[databases 255 maxmemory 0 maxmemory-policy noeviction notify-keyspace-events  timeout 0]$`)
	k.matches("CONFIG GET port TIMEOUT max*", `\[maxmemory 0 maxmemory-policy noeviction TIMEOUT 0]$`)
	for _, line := range []string{"CONFIG GET maxclients", "CONFIG GET slowlog*", "CONFIG SET timeout 1", "CONFIG RESETSTAT"} {
		k.matches(line, "-NOPERM")
	}
}
