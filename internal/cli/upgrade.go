package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) upgrade() *ucli.Command {
	return &ucli.Command{
		Name:  "upgrade",
		Usage: "follow and finish an upgrade to a new release",
		Commands: []*ucli.Command{listing(c, "status", "the cluster version and each member's release", "/v1/upgrade", upgradeText), {
			Name:   "finalize",
			Usage:  "raise the cluster version once every member runs the new release; there is no way back",
			Flags:  []ucli.Flag{&ucli.StringSliceFlag{Name: "without", Config: trimmed, Usage: "go on without the member `NAME`, which is gone for good"}},
			Before: arity(0, 0),
			Action: c.finalize,
		}},
	}
}

func upgradeText(u api.UpgradeStatus) string {
	t := newTable("NODE", "STATE", "RELEASE", ">SUPPORTS")
	ready := 0
	for _, m := range u.Members {
		supports := "?"
		if m.Supports > 0 {
			supports = strconv.Itoa(m.Supports)
		}
		if m.Ready {
			ready++
		}
		t.row(m.Node, upDown(m.Alive), cmp.Or(m.Release, "?"), supports)
	}
	if u.NotJoined {
		return fmt.Sprintf("this node has not joined a cluster, so it knows no cluster version: see `shardkv status`\n\n%s", t)
	}
	next := fmt.Sprintf("%d of %d members are ready for version %d", ready, len(u.Members), u.Latest)
	switch {
	case u.Version == u.Latest:
		next = "nothing to finalize"
	case ready == len(u.Members):
		next += "; run `shardkv upgrade finalize`"
	}
	return fmt.Sprintf("cluster version %d: %s\n\n%s", u.Version, next, t)
}

func (c *command) finalize(ctx context.Context, cmd *ucli.Command) error {
	request := api.FinalizeRequest{Without: cmd.StringSlice("without")}
	return post(c, ctx, cmd, "/v1/upgrade/finalize", request, api.FinalizeBudget+answerTimeout, func(done api.Finalized) (string, []string) {
		if done.Previous == done.Version {
			return fmt.Sprintf("the cluster is at version %d already\n", done.Version), done.Warnings
		}
		return fmt.Sprintf("the cluster is at version %d\n", done.Version), done.Warnings
	})
}
