package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) upgrade() *ucli.Command {
	return &ucli.Command{
		Name:  "upgrade",
		Usage: "follow and finish an upgrade to a new release",
		Commands: []*ucli.Command{{
			Name:   "status",
			Usage:  "the cluster version and each member's release",
			Action: c.upgradeStatus,
		}, {
			Name:   "finalize",
			Usage:  "raise the cluster version once every member runs the new release; there is no way back",
			Flags:  []ucli.Flag{&ucli.StringSliceFlag{Name: "without", Config: trimmed, Usage: "go on without the member `NAME`, which is gone for good"}},
			Action: c.finalize,
		}},
	}
}

func (c *command) upgradeStatus(ctx context.Context, cmd *ucli.Command) error {
	if err := want(cmd, 0, 0); err != nil {
		return err
	}
	return explainOldNode(ctx, cmd, show(c, ctx, cmd, "/v1/upgrade", nil, upgradeText, new(api.UpgradeStatus)))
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
	if err := want(cmd, 0, 0); err != nil {
		return err
	}
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	var done api.Finalized
	request := api.FinalizeRequest{Without: cmd.StringSlice("without")}
	body, err := cl.do(ctx, http.MethodPost, "/v1/upgrade/finalize", nil, request, api.FinalizeBudget+answerTimeout, &done)
	if err != nil {
		return explainOldNode(ctx, cmd, err)
	}
	c.warn(done.Warnings)
	switch {
	case raw:
		return c.print(string(body))
	case done.Previous == done.Version:
		return c.print(fmt.Sprintf("the cluster is at version %d already\n", done.Version))
	}
	return c.print(fmt.Sprintf("the cluster is at version %d\n", done.Version))
}

// explainOldNode replaces the error of a node that is too old to have the route, or a field of the request.
func explainOldNode(ctx context.Context, cmd *ucli.Command, err error) error {
	r, refused := errors.AsType[*refusal](err)
	if !refused {
		return err
	}
	lacksField := r.status == http.StatusBadRequest && strings.Contains(r.text, "json: unknown field")
	if r.status != http.StatusNotFound && !lacksField {
		return err
	}
	cl, err := newClient(ctx, cmd)
	if err != nil {
		return err
	}
	var node api.Node
	if _, err := cl.get(ctx, "/v1/node", nil, answerTimeout, &node); err != nil {
		return err
	}
	return fmt.Errorf("%s runs the old release %s, which lacks this command: upgrade the cluster, or give --addr of an upgraded node", node.Name, node.Version)
}
