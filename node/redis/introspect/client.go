package introspect

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/tracking"
)

func (r request) whoAmI() kv.Reply { return reply.Text(r.client.User().Name) }

func (r request) clientID() kv.Reply { return reply.Int(r.client.ID) }

func (r request) clientGetName() kv.Reply {
	if name := r.client.Label().Name; name != "" {
		return reply.Text(name)
	}
	return kv.Reply{}
}

func (r request) clientSetName() kv.Reply {
	if !clients.Printable(r.args[2]) {
		return clients.BadName
	}
	r.client.Relabel(func(l *clients.Label) { l.Name = string(r.args[2]) })
	return reply.OK
}

func (r request) clientSetInfo() kv.Reply {
	switch value, option := string(r.args[3]), strings.ToLower(string(r.args[2])); {
	case option != "lib-name" && option != "lib-ver":
		return reply.Errorf("ERR Unrecognized option '%.*s'", reply.Quoted, r.args[2])
	case !clients.Printable(r.args[3]):
		return reply.Errorf("ERR %s cannot contain spaces, newlines or special characters.", option)
	case option == "lib-name":
		r.client.Relabel(func(l *clients.Label) { l.LibName = value })
	default:
		r.client.Relabel(func(l *clients.Label) { l.LibVersion = value })
	}
	return reply.OK
}

// clientSwitch is NO-EVICT: there is nothing to switch.
func (r request) clientSwitch() kv.Reply {
	if v := strings.ToLower(string(r.args[2])); v != "on" && v != "off" {
		return reply.Syntax
	}
	return reply.OK
}

func (r request) clientNoTouch() kv.Reply {
	p := r.clientSwitch()
	if p.Kind != kv.Error {
		r.client.NoTouch.Store(strings.EqualFold(string(r.args[2]), "on"))
	}
	return p
}

func (r request) clientInfo() kv.Reply { return reply.Verbatim(describeClient(r.client) + "\n") }

func clientFlags(c *clients.Client) (flags string) {
	if c.Subscribed() {
		flags = "P"
	}
	if queued, _ := c.IO.Account.Queued(); queued >= 0 {
		flags += "x"
	}
	if c.Blocked.Load() != nil {
		flags += "b"
	}
	if o, broken := trackingOf(c); o != nil {
		if flags += "t"; broken {
			flags += "R"
		}
		if o.Broadcast {
			flags += "B"
		}
	}
	if c.NoTouch.Load() {
		flags += "T"
	}
	return cmp.Or(flags, "N")
}

func trackingOf(c *clients.Client) (o *tracking.Options, broken bool) {
	if t := c.Tracker.Load(); t != nil {
		return t.State()
	}
	return nil, false
}

func lastCommand(c *clients.Client) string {
	if name := c.Last.Load(); name != nil {
		return *name
	}
	return "NULL"
}

// listClient returns a line of CLIENT LIST. CLIENT INFO lacks the totals, which are newer than
// Redis 7.2, because some releases of go-redis fail there on a field that they do not know.
func listClient(c *clients.Client) string {
	traffic := c.IO.Traffic()
	return fmt.Sprintf("%s tot-net-in=%d tot-net-out=%d tot-cmds=%d\n", describeClient(c), traffic.Received, traffic.Sent, c.Commands.Load())
}

// describeClient returns the line of CLIENT INFO. It has every field of Redis, since some
// clients fail on a missing one.
func describeClient(c *clients.Client) string {
	l := c.Label()
	queued, queuedBytes := c.IO.Account.Queued()
	redirect := int64(-1)
	if o, _ := trackingOf(c); o != nil {
		redirect = o.RedirectID
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=0 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d "+
		"qbuf=%d qbuf-free=0 argv-mem=0 multi-mem=%d rbs=0 rbp=0 obl=0 oll=0 omem=%d tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.ID, c.IO.RemoteAddr(), c.IO.LocalAddr(), l.Name, int(time.Since(c.Born).Seconds()), max(0, int(c.Idle().Seconds())),
		clientFlags(c), kv.DBNumber(c.DB()), c.Subscriptions(pubsub.Channel), c.Subscriptions(pubsub.Pattern), c.Subscriptions(pubsub.ShardChannel),
		queued, c.IO.Traffic().Unparsed, queuedBytes, c.IO.Backlog(), c.IO.Account.Held(), lastCommand(c), c.User().Name, redirect, c.Protocol(), l.LibName, l.LibVersion)
}
