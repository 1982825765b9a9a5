package cli

import (
	"net/http"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v2"
)

func (c *command) node() *ucli.Command {
	return &ucli.Command{
		Name:  "node",
		Usage: "act on the node at --addr",
		Subcommands: []*ucli.Command{{
			Name:   "leave",
			Usage:  "take the node out of its Raft groups and the gossip for good; its process ends",
			Before: arity(0, 0),
			Action: func(ctx *ucli.Context) error {
				cl, raw, err := globalFlags(ctx)
				if err != nil {
					return err
				}
				var left api.HasLeft
				body, err := cl.do(ctx.Context, http.MethodPost, "/v1/node/leave", nil, nil, api.LeaveBudget+answerTimeout, &left)
				if err != nil {
					return err
				}
				c.warn(left.Warnings)
				if raw {
					return c.print(string(body))
				}
				return c.print(left.Node + " has left the cluster for good\n")
			},
		}},
	}
}
