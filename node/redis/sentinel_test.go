package redis

import (
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"shardkv/node/redis/sentinel"
)

type fakeSentinel struct{ cutOff, noMaster atomic.Bool }

func (f *fakeSentinel) Serves() bool { return !f.cutOff.Load() }

func (f *fakeSentinel) Master(netip.Addr) (sentinel.Master, bool) {
	return sentinel.Master{Node: sentinel.Node{ID: "a", Addr: "[fd00::1]:7379"}, Epoch: 4}, !f.noMaster.Load()
}

func (*fakeSentinel) Polled(netip.Addr, bool) {}

func (*fakeSentinel) Others() []sentinel.Node { return []sentinel.Node{{ID: "b", Addr: "host-b:7389"}} }

func TestSentinel(t *testing.T) {
	k := dial(t, serve(t, newFake(), func(c *Config) {
		c.Sentinel, c.SentinelNames, c.Users = new(fakeSentinel), []string{"one", "two"}, withPassword("secret")
	}))
	k.matches("SENTINEL MASTERS", "-NOAUTH")
	k.matches("AUTH secret", "OK")
	a, b := "a"+strings.Repeat("0", 39), "b"+strings.Repeat("0", 39)
	const timers = " link-pending-commands 0 link-refcount 1 last-ping-sent 0 last-ok-ping-reply 0 last-ping-reply 0 down-after-milliseconds 2000"
	uptime := regexp.MustCompile(` role-reported-time \d+`)
	master := func(name string) string {
		return "[name " + name + " ip fd00::1 port 7379 runid " + a + " flags master" + timers +
			" info-refresh 0 role-reported master config-epoch 4 num-slaves 0 num-other-sentinels 1 quorum 1 failover-timeout 2000 parallel-syncs 1]"
	}
	for _, c := range []struct{ line, want string }{
		{"ROLE", "[master :0 []]"},
		{"SENTINEL get-master-addr-by-name two", "[fd00::1 7379]"},
		{"SENTINEL MASTER one", master("one")},
		{"SENTINEL MASTERS", "[" + master("one") + " " + master("two") + "]"},
		{"SENTINEL SENTINELS one", "[[name " + b + " ip host-b port 7389 runid " + b + " flags sentinel" + timers + " last-hello-message 0 voted-leader ? voted-leader-epoch 0]]"},
		{"SENTINEL REPLICAS one", "[]"},
		{"SENTINEL SLAVES ONE", "-ERR No such master with that name"},
		{"SENTINEL GET-MASTER-ADDR-BY-NAME other", "_"},
	} {
		if got := k.ask(strings.Fields(c.line)...); uptime.ReplaceAllString(got, "") != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.line, got, c.want)
		}
	}
}

func dialSentinel(t *testing.T, s *fakeSentinel, data *fake) *client {
	return dialDirect(t, func(c *Config) {
		c.Backend, c.Sentinel, c.SentinelNames = directBackend{data}, s, []string{"one"}
	})
}

func TestCutOffNodeClosesOnDiscovery(t *testing.T) {
	s := new(fakeSentinel)
	s.cutOff.Store(true)
	for _, line := range []string{"ROLE", "SENTINEL MASTERS", "SENTINEL SENTINELS one", "sentinel get-master-addr-by-name other"} {
		for before, replies := range map[string]string{
			"INCR n\r\n":                    ":1\r\n",
			"INCR n\r\nMULTI\r\nINCR n\r\n": ":1\r\n+OK\r\n+QUEUED\r\n",
		} {
			data := newFake()
			k := dialSentinel(t, s, data)
			k.send(before + line + "\r\nINCR n\r\nEXEC\r\n")
			if got := k.read(len(replies)); got != replies {
				t.Errorf("before %s: got %q, want %q", line, got, replies)
			}
			k.closed()
			dialSentinel(t, s, data).matches("GET n", "1$")
		}
	}
}

func TestNodeIsCutOffBeforeExec(t *testing.T) {
	s, data := new(fakeSentinel), newFake()
	k := dialSentinel(t, s, data)
	k.matches("MULTI", "OK")
	k.matches("ROLE", "QUEUED")
	k.matches("EXEC", `\[\[master`)
	k.matches("MULTI", "OK")
	k.matches("INCR n", "QUEUED")
	k.matches("ROLE", "QUEUED")
	s.cutOff.Store(true)
	k.send(frame("EXEC"))
	k.closed()
	dialSentinel(t, s, data).matches("EXISTS n", ":0")
}

func TestNodeWithoutMasterClosesWhenAskedForIt(t *testing.T) {
	s := new(fakeSentinel)
	s.noMaster.Store(true)
	for _, line := range []string{"MASTERS", "MASTER one", "GET-MASTER-ADDR-BY-NAME one"} {
		k := dialSentinel(t, s, newFake())
		k.matches("ROLE", `\[master`)
		k.matches("SENTINEL MASTER other", "-ERR No such master")
		k.send("SENTINEL " + line + "\r\n")
		k.closed()
	}
}
