package introspect

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/node/messaging/notify"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/slowlog"
)

const eventsSetting = "notify-keyspace-events"

// settings are what CONFIG GET knows: what clients and benchmarks ask for.
func (n *Node) settings(maxMemory int64, policy string) []Field {
	_, slowEntries := n.Stats.slow.Size()
	idleSeconds := int64(math.Ceil(n.config.Clients.IdleTimeout().Seconds()))
	enabled := "no"
	if n.config.Redirect {
		enabled = "yes"
	}
	return []Field{
		{"appendfsync", "always"}, {"appendonly", "yes"}, {"cluster-enabled", enabled}, {"databases", strconv.Itoa(n.databases())},
		{"maxclients", number(n.config.Clients.Limit.Load())}, {"maxmemory", number(maxMemory)}, {"maxmemory-policy", policy},
		{eventsSetting, n.events()}, {"port", n.config.Port}, {"proto-max-bulk-len", strconv.Itoa(kv.MaxString)},
		{"save", ""}, {"slowlog-log-slower-than", number(n.Stats.slow.Threshold())}, {"slowlog-max-len", strconv.Itoa(slowEntries)},
		{"tcp-keepalive", strconv.Itoa(int(clientio.KeepAliveIdle.Seconds()))}, {"timeout", number(idleSeconds)},
	}
}

// configGet is CONFIG GET pattern …; each setting once, and as the client spelled
// it if that was its whole name. A user who is no admin must ask for some public setting.
func (r request) configGet() kv.Reply {
	found := reply.Map()
	user := r.client.User()
	admin := command.MayReadAllSettings(user)
	for _, f := range r.settings(r.maxMemory()) {
		if !admin && !command.IsPublicSetting(f.Name) {
			continue
		}
		for _, pattern := range r.args[2:] {
			if glob.Match(pattern, []byte(f.Name), true) {
				if strings.EqualFold(string(pattern), f.Name) {
					f.Name = string(pattern)
				}
				found.Items = append(found.Items, reply.Text(f.Name), reply.Text(f.Value))
				break
			}
		}
	}
	if !admin && len(found.Items) == 0 {
		return reply.Error(user.Deny("config|get"))
	}
	return found
}

// slowlogSettings are what CONFIG SET changes on this node alone.
var slowlogSettings = map[string]struct {
	least, most int64
	set         func(*slowlog.Log, int64)
}{
	"slowlog-log-slower-than": {-1, math.MaxInt64, (*slowlog.Log).SetThreshold},
	"slowlog-max-len":         {0, slowlog.MaxCapacity, (*slowlog.Log).SetCapacity},
}

// configSet is CONFIG SET name value …. Nothing changes unless all of it is accepted.
func (r request) configSet() kv.Reply {
	if len(r.args)%2 != 0 {
		return reply.Syntax
	}
	values := make(map[string]int64)
	var events *string
	for pair := range slices.Chunk(r.args[2:], 2) {
		name := strings.ToLower(string(pair[0]))
		if name == eventsSetting {
			events = new(string(pair[1]))
			continue
		}
		if name == "maxmemory" || name == "maxmemory-policy" {
			return reply.Errorf("ERR CONFIG SET cannot change '%s': an admin makes a database a cache with shardkv cache set, and changes its size with shardkv cache resize", name)
		}
		setting, known := slowlogSettings[name]
		if !known {
			return reply.Errorf("ERR CONFIG SET cannot change '%.*s': only notify-keyspace-events, slowlog-log-slower-than and slowlog-max-len are set outside the configuration file", reply.Quoted, name)
		}
		n, ok := kv.ParseInt(pair[1])
		if !ok || n < setting.least || n > setting.most {
			return reply.Errorf("ERR CONFIG SET failed: %s takes an integer from %d to %d", name, setting.least, setting.most)
		}
		values[name] = n
	}
	if events != nil {
		if err := r.setEvents(*events); err != nil {
			return kv.ErrorReply(kv.OneLine("ERR CONFIG SET failed (possibly related to argument '" + eventsSetting + "') - " + err.Error()))
		}
	}
	for name, n := range values {
		slowlogSettings[name].set(r.Stats.slow, n)
	}
	return reply.OK
}

func (n *Node) events() string {
	if n.config.Notifications == nil {
		return ""
	}
	return n.config.Notifications.Flags(context.Background()).String()
}

func (n *Node) setEvents(value string) error {
	flags, err := notify.ParseFlags(value)
	if err != nil {
		return err
	} else if n.config.Notifications == nil {
		return errors.New("this server has no change stream")
	}
	return n.config.Notifications.Set(context.Background(), flags)
}
