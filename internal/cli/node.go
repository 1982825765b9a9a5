package cli

import (
	"context"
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
				return post(c, ctx, cmd, "/v1/node/leave", nil, api.LeaveBudget+answerTimeout, func(left api.HasLeft) (string, []string) {
					return left.Node + " has left the cluster for good\n", left.Warnings
				})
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
	request := api.RemoveRequest{Node: cmd.Args().First()}
	return post(c, ctx, cmd, "/v1/node/remove", request, api.LeaveBudget+answerTimeout, func(removed api.Removed) (string, []string) {
		return removed.Node + " has been removed from the cluster for good\n", removed.Warnings
	})
}
