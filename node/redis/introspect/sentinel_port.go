package introspect

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

// sentinelCommands are what the Sentinel port takes, beside the commands that change subscriptions.
var sentinelCommands = strings.Fields("auth client command hello info ping quit reset role sentinel")

// sentinelSections are the sections of INFO that a sentinel has in common with a data server.
var sentinelSections = []string{"Server", "Clients", "Stats", "CPU"}

// Offers says whether the client's port has a command or subcommand.
func (n *Node) Offers(c *clients.Client, cmd *command.Command) bool {
	if c.AtSentinelPort {
		container, _, _ := strings.Cut(cmd.FullName, "|")
		return cmd.ChangesSubscriptions() || slices.Contains(sentinelCommands, container)
	}
	return cmd.Doc.Group != "sentinel" || n.config.SentinelPort == "" || !n.Standalone.Load()
}

// WrongPort returns the error for a command that only the other port offers. Clients go by its first words.
func WrongPort(c *clients.Client, name []byte) error {
	other := "Sentinel"
	if c.AtSentinelPort {
		other = "client"
	}
	return fmt.Errorf("ERR unknown command '%.*s', which this port does not take: send it to the %s port", reply.Quoted, name, other)
}

// offered returns those of some commands that the client's port has.
func (r request) offered(cmds []*command.Command) []*command.Command {
	return slices.DeleteFunc(slices.Clone(cmds), func(cmd *command.Command) bool { return !r.Offers(r.client, cmd) })
}

// asSentinel turns the sections of INFO into those of a sentinel.
func (r request) asSentinel(all []Section) []Section {
	sections := slices.DeleteFunc(all, func(s Section) bool { return !slices.Contains(sentinelSections, s.Name) })
	server := sections[0].Fields
	for i, f := range server {
		switch f.Name {
		case "redis_mode":
			server[i].Value = "sentinel"
		case "tcp_port":
			server[i].Value = r.config.SentinelPort
		}
	}
	return append(sections, r.sentinelSection())
}

func (r request) sentinelSection() Section {
	fields := []Field{
		{"sentinel_masters", strconv.Itoa(len(r.config.SentinelNames))}, {"sentinel_tilt", "0"}, {"sentinel_tilt_since_seconds", "-1"},
		{"sentinel_running_scripts", "0"}, {"sentinel_scripts_queue_length", "0"}, {"sentinel_simulate_failure_flags", "0"},
	}
	for i, name := range r.config.SentinelNames {
		master, ok := r.config.Sentinel.Master(r.client.IP())
		status := "ok"
		if !ok {
			status = "odown"
		}
		value := fmt.Sprintf("name=%s,status=%s,address=%s,slaves=0,sentinels=%d", name, status, master.Addr, len(r.otherSentinels())+1)
		fields = append(fields, Field{"master" + strconv.Itoa(i), value})
	}
	return Section{"Sentinel", fields}
}
