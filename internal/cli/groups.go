package cli

import (
	"context"
	"fmt"
	"strings"

	"shardkv/node/api"

	"github.com/dustin/go-humanize/english"
	ucli "github.com/urfave/cli/v3"
)

func (c *command) groups() *ucli.Command {
	return listing(c, "groups", "the groups: leader, shards by state, size, replicas", "/v1/groups", groupsText)
}

// listing is a command without arguments that prints one table.
func listing[T any](c *command, name, usage, path string, text func(T) string) *ucli.Command {
	return &ucli.Command{
		Name:   name,
		Usage:  usage,
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			return show(c, ctx, cmd, path, nil, text, new(T))
		},
	}
}

func groupsText(groups []api.Group) string {
	t := newTable(">GROUP", "JOINED", "LEADER", ">CONFIG", ">SHARDS", ">KEYS", ">SIZE", ">SERVING", ">PULLING", ">BEPULLING", ">GCING", ">VOTERS UP", "REPLICAS")
	var sum api.Group
	for _, g := range groups {
		joined, leader := "yes", g.Leader
		switch {
		case !g.Formed:
			leader = "(not formed)"
		case leader == "":
			leader = "NONE"
		}
		if !g.InConfig {
			joined = "no"
		}
		up, voters := api.CountVoters(g.Servers)
		silent := g.Formed && len(g.Servers) == 0
		t.row(fmt.Sprint(g.GID), joined, leader, orUnknown(number(g.ConfigNum), silent), number(g.Shards),
			orUnknown(number(g.Keys), g.SizeUnknown), orUnknown(size(g.Bytes), g.SizeUnknown),
			none(g.States.Serving), orUnknown(none(g.States.Pulling), silent), orUnknown(none(g.States.BePulling), silent), orUnknown(none(g.States.GCing), silent),
			fmt.Sprintf("%d of %s", up, orUnknown(number(voters), silent)), orUnknown(replicas(g.Servers), silent))
		sum.SizeUnknown = sum.SizeUnknown || g.SizeUnknown
		sum.Shards, sum.Keys, sum.Bytes = sum.Shards+g.Shards, sum.Keys+g.Keys, sum.Bytes+g.Bytes
		sum.States.Serving += g.States.Serving
		sum.States.Pulling += g.States.Pulling
		sum.States.BePulling += g.States.BePulling
		sum.States.GCing += g.States.GCing
	}
	t.total("total", "", plural(len(groups), "group"), "", number(sum.Shards), orUnknown(number(sum.Keys), sum.SizeUnknown), orUnknown(size(sum.Bytes), sum.SizeUnknown),
		none(sum.States.Serving), none(sum.States.Pulling), none(sum.States.BePulling), none(sum.States.GCing), "", "")
	return t.String()
}

// replicas names the nodes of a group, those that are no voter or down marked.
func replicas(servers []api.Server) string {
	var names []string
	for _, s := range servers {
		name := s.Node
		switch {
		case !s.Alive:
			name += " (DOWN)"
		case s.FailedBecause != "":
			name += " (STOPPED)"
		case !s.Voter:
			name += " (copy)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

func plural(n int, word string) string { return english.Plural(n, word, "") }
