package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func acceptFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "accept-data-loss", Usage: "go ahead; the lost replicas must be stopped. Without it, print what may be lost"}
}

func fromFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "from", Usage: "the `NODE` that holds the surviving replica"}
}

func (c *command) groupRecover() *ucli.Command {
	return &ucli.Command{
		Name: "recover", Usage: "go on from one replica of a group that has lost its majority for good", ArgsUsage: "GID",
		Flags: []ucli.Flag{fromFlag(), acceptFlag()},
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			return c.recover(ctx, cmd, "/v1/groups/recover", 1)
		},
	}
}

func (c *command) groupAbandon() *ucli.Command {
	return &ucli.Command{
		Name: "abandon", Usage: "give the shards of a group with no replica left to other groups", ArgsUsage: "GID",
		Flags: []ucli.Flag{acceptFlag()},
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			return c.recover(ctx, cmd, "/v1/groups/abandon", 1)
		},
	}
}

func (c *command) ctrler() *ucli.Command {
	lost := &ucli.StringSliceFlag{Name: "lost", Config: trimmed, Usage: "go on without an answer from group `GID`, whose silent replicas are gone for good"}
	return &ucli.Command{
		Name: "ctrler", Usage: "repair the ctrler",
		Commands: []*ucli.Command{{
			Name: "recover", Usage: "go on from one replica after the ctrler has lost its majority for good",
			Flags: []ucli.Flag{fromFlag(), lost, acceptFlag()},
			Action: func(ctx context.Context, cmd *ucli.Command) error {
				return c.recover(ctx, cmd, "/v1/ctrler/recover", 0)
			},
		}},
	}
}

func recoverRequest(cmd *ucli.Command, args int) (api.RecoverRequest, error) {
	r := api.RecoverRequest{From: cmd.String("from"), AcceptDataLoss: cmd.Bool("accept-data-loss")}
	if err := want(cmd, args, args); err != nil {
		return r, err
	}
	for i, arg := range append(cmd.Args().Slice(), cmd.StringSlice("lost")...) {
		switch gid, err := gidOf(arg); {
		case err != nil:
			return r, err
		case i < args:
			r.GID = uint32(gid)
		default:
			r.Lost = append(r.Lost, uint32(gid))
		}
	}
	if r.From == "" && cmd.Name == "recover" {
		return r, usagef("recover needs --from NODE, the node that holds the surviving replica")
	}
	return r, nil
}

func (c *command) recover(ctx context.Context, cmd *ucli.Command, path string, args int) error {
	request, err := recoverRequest(cmd, args)
	if err != nil {
		return err
	}
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	var r api.Recovered
	body, err := cl.do(ctx, http.MethodPost, path, nil, request, api.RecoverBudget+answerTimeout, &r)
	if errors.Is(err, errLost) {
		return fmt.Errorf("%w; it is safe to run the command again", err)
	} else if err != nil {
		return err
	}
	c.warn(r.Warnings)
	if !raw {
		body = []byte(recoveredText(r))
	}
	if err := c.print(string(body)); err != nil || r.Done {
		return err
	}
	return errors.New("nothing was changed: make sure that the lost replicas are stopped, then run it again with --accept-data-loss")
}

func recoveredText(r api.Recovered) string {
	var b strings.Builder
	b.WriteString("what may be lost:\n")
	for _, line := range r.MayLose {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	b.WriteString("the lost replicas must be stopped")
	if len(r.Stopped) > 0 {
		b.WriteString(": on " + strings.Join(r.Stopped, ", "))
	}
	b.WriteString(" (replacements with empty data directories may run)\n")
	switch {
	case r.Done && r.From == "":
		fmt.Fprintf(&b, "%s is abandoned\n", api.GroupName(r.GID))
	case r.Done:
		fmt.Fprintf(&b, "%s goes on from %s, and regains its voters from the nodes with its role\n", api.GroupName(r.GID), r.From)
	}
	return b.String()
}
