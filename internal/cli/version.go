package cli

import (
	"context"
	"fmt"
	"runtime"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) version() *ucli.Command {
	return &ucli.Command{
		Name:   "version",
		Usage:  "print the version of this binary",
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			raw, err := asJSON(cmd)
			if err != nil {
				return err
			}
			if raw {
				return c.printJSON(struct {
					Version  string `json:"version"`
					Go       string `json:"go"`
					Platform string `json:"platform"`
				}{api.Version(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH})
			}
			return c.print(fmt.Sprintf("shardkv %s (%s, %s/%s)\n", api.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH))
		},
	}
}
