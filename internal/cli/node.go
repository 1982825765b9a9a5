package cli

import (
	"context"
	"net/http"
	"strings"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) node() *ucli.Command {
	return &ucli.Command{
		Name:  "node",
		Usage: "stop a node safely, or take it out of the cluster",
		Commands: []*ucli.Command{{
			Name:   "leave",
			Usage:  "take the node at --addr out of its Raft groups and the gossip for good; its process ends",
			Before: arity(0, 0),
			Action: func(ctx context.Context, cmd *ucli.Command) error {
				if from, addr := addrSetting(cmd); strings.Contains(addr, ",") {
					return usagef("%s %s: want only the address of the node that is to leave", from, clip(addr))
				}
				cl, raw, err := globalFlags(ctx, cmd)
				if err != nil {
					return err
				}
				var left api.HasLeft
				body, err := cl.do(ctx, http.MethodPost, "/v1/node/leave", nil, nil, api.LeaveBudget+answerTimeout, &left)
				if err != nil {
					return err
				}
				c.warn(left.Warnings)
				if raw {
					return c.print(string(body))
				}
				return c.print(left.Node + " has left the cluster for good\n")
			},
		}, {
			Name:      "remove",
			Usage:     "take a dead node out of its Raft groups and out of status for good",
			ArgsUsage: "NAME",
			Before:    arity(1, 1),
			Action:    c.removeNode,
		}, c.nodeDrain(), c.nodeOKToStop(), c.nodePreStop()},
	}
}

func (c *command) removeNode(ctx context.Context, cmd *ucli.Command) error {
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	var removed api.Removed
	request := api.RemoveRequest{Node: cmd.Args().First()}
	body, err := cl.do(ctx, http.MethodPost, "/v1/node/remove", nil, request, api.LeaveBudget+answerTimeout, &removed)
	if err != nil {
		return explainOldNode(ctx, cmd, err)
	}
	c.warn(removed.Warnings)
	if raw {
		return c.print(string(body))
	}
	return c.print(removed.Node + " has been removed from the cluster for good\n")
}
