package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shardkv/internal/base/wake"

	ucli "github.com/urfave/cli/v3"
)

const (
	firstRetryPause = time.Second
	maxRetryPause   = time.Minute // An attempt may take a cut, which pauses writes briefly.
)

// withRetry repeats an action under --retry, unless its usage is wrong. Nobody could
// run a restore in a container that keeps exiting.
func (c *command) withRetry(action ucli.ActionFunc) ucli.ActionFunc {
	return func(ctx context.Context, cmd *ucli.Command) error {
		for pause := firstRetryPause; ; pause = min(2*pause, maxRetryPause) {
			err := action(ctx, cmd)
			if err == nil || !cmd.Bool("retry") || errors.As(err, new(*usageError)) {
				return err
			}
			c.warn([]string{fmt.Sprintf("trying again in %v: %v", pause, err)})
			if !wake.Sleep(ctx, pause) {
				return nil
			}
		}
	}
}
